// Package cli is the headcount command, and the one place where the parts of
// Headcount are bound together.
//
// [Main] is the command as a function: it takes its arguments, writes to the writers it is given, ends when its context does, and
// returns an exit status, so that a test can run it. `headcount help` lists the subcommands. Each is a function that returns a
// [cobra.Command] with its flags, and a function of the same name that does the work. [ask] makes a command that sends a request
// to the cluster, and [read] a command that only reads.
//
// [runNode] makes a node, its copying to PostgreSQL and its HTTP server, and hands them to each
// other. [reporter] joins the state of the node with that of its copying.
package cli
