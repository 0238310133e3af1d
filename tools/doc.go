// Package tools implements the commands that are clients of a running cluster and of PostgreSQL. Each writes its report to the
// writer given, and its errors are one line. A URL argument names one node, or several separated by commas.
//
// This package only exports what is in the packages below internal, whose comments have the details and the bounds:
//
//	importer   headcount import                [Import]
//	export     headcount export                [Export], [ExportAudience]
//	verify     headcount verify                [Verify]
//	seed       headcount seed                  [Seed]
//	resize     headcount join, leave, split    [Join], [ReplaceNode], [Leave], [Split]
//	           headcount drain                 [Drain]
//	status     headcount status                [Status]
//
// The commands share these:
//
//	source     reads memberships from files and tables, with parts (folders, archives), columnar (Parquet) and workbook
//	dial       connects to nodes with [Credentials]
//	pgread     reads PostgreSQL in one snapshot, and waits until it has caught up
//	display    tables, and a progress bar on a terminal
//	spool      groups records by segment in bounded memory, and scratch has its temporary files
package tools
