package encode

import "headcount/fsm"

// WriteReply is the reply to a write that was done.
type WriteReply struct {
	Status int
	Body   []byte
}

// WriteReplies has the reply for each [fsm.Status] of a write that was done. The other statuses are answered with problems.
var WriteReplies = [...]WriteReply{
	fsm.Created:    {201, Status("created")},
	fsm.Renewed:    {200, Status("renewed")},
	fsm.Unchanged:  {200, Status("unchanged")},
	fsm.Expired:    {200, Status("expired")},
	fsm.Deleted:    {200, Status("deleted")},
	fsm.Absent:     {200, Status("absent")},
	fsm.Erased:     {200, Status("erased")},
	fsm.Suppressed: {200, Status("suppressed")},
	fsm.Emptied:    {200, Status("emptied")},
	fsm.Replaced:   {200, Status("replaced")},
	fsm.Superseded: {200, Status("superseded")},
}

// Status returns a body that is one word.
func Status(status string) []byte { return []byte(`{"status":"` + status + "\"}\n") }

// IsDone reports whether a write without an error was done: there is a reply for it.
func IsDone(status fsm.Status) bool {
	return int(status) < len(WriteReplies) && WriteReplies[status].Body != nil
}
