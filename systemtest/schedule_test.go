package systemtest

import "testing"

// quickTests are the tests that go test -short runs, chosen for what they cover in little time. They
// need PostgreSQL, but no other program, no namespaces and no root, and they bound no time. All others, new ones too, run only
// without -short or when -run names them.
var quickTests = []func(*testing.T){
	// The first minute, and the API.
	TestReadmeExample,
	TestBadRequests,
	TestOrdinaryInputs,
	TestListsByCommands,
	TestPermanentMemberships,
	TestImportOfPartFiles,
	TestReplaceWithLittleRoom,
	TestAudiencesOnEveryNode,
	TestChangesAfterAList,
	TestTickEveryTwoSeconds,
	TestClientsOfASecuredNode,
	TestSettingsByCommandAndFile,
	TestTheClusterReplyIsAsDescribed,
	TestCommandsAndTheClientReachEveryRoute,

	// Consistency.
	TestReadYourWrites,
	TestLinearizable,
	TestALeaderAloneAnswersNoLinearizableRead,
	TestOldReadsAreRecognised,

	// SIGKILL under load.
	TestWholeClusterKilled,

	// Joins and splits.
	TestJoinByFlag,
	TestPostgresFollowsSplitsInOrder,
	TestAChildCopiesWhileItsParentIsIdle,

	// A database that refuses a write.
	TestARefusedErasureIsNeitherCopiedNorUndone,

	// Lists that must follow the source.
	TestEveryStepIsInTheMatrix,
	TestPlantedBugs,
}
