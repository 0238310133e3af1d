package systemtest

import "headcount/systemtest/internal/harness"

// quickTests are the tests that go test -short runs, chosen for what they cover in little time. They
// need PostgreSQL, but no other program, no namespaces and no root, and they bound no time.
var quickTests = harness.Suite{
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
	TestReleasedMetricsKeepTheirShape,
	TestCommandsAndTheClientReachEveryRoute,

	// Lists.
	TestAnEmptyExclusionHandsOutNobody,
	TestAListThatMayLackMembersFails,
	TestAnExportOfAllMembershipsIsChecked,
	TestCategoriesAndSamplesEqualAPlainMap,
	TestCategoriesAndSamplesInASync,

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

	// Lists that must follow the source. guarantees_test.go adds one more.
	TestEveryStepIsInTheMatrix,
	TestPlantedBugs,
}

// gateTests are the further tests that .ci/run runs, with make test-gate. Any test that is in neither list runs only in
// make test-all, or when -run names it. The gate has a budget of 40 minutes on two slow processors, so a test that joins this
// list must usually displace another.
// The target installs the programs that these tests need.
var gateTests = harness.Suite{
	// Releases: the upgrade from the last one under load, and what each has stored.
	TestUpgrade,
	TestUpgradeOfAnOpenCluster,
	TestUpgradeOfASecuredCluster,
	TestUpgradeOfDirectories,
	TestUpgradeFromABackup,
	TestUpgradeRecoversFromALostNode,

	// Durability and progress.
	TestLeaderKilled,
	TestWholeClusterLosesPower,
	TestMatrix,
	TestSplitsMovesAndKills,

	// Overload, and resources that run out.
	TestBulkOverload,
	TestClientsLeaveFilesToTheNode,
	TestAnOutageFillsTheDisks,
	TestABlockedLogStopsNoElectionWriteOrErasure,
	TestEveryAuditLineIsLoggedOrCounted,

	// The copy in PostgreSQL, the feed and webhooks.
	TestPostgresSetBack,
	TestResyncAfterARestore,
	TestOutboxFull,
	TestASecondClusterLeavesTheDatabaseAlone,
	TestAClusterThatStartsWhileTheOwnerIsDownStaysOut,
	TestANewClusterBesideEarlierRows,
	TestPageViewsEqualAPlainMap,
	TestADatabaseFromBeforeAResyncHasAGap,
	TestChangesAwaitARenewalInTheOutbox,
	TestAWebhookGetsOnlyWhatItAskedFor,
	TestAReceiverSkipsNothingAfterAFailover,
	TestAReceiverForgetsAUserWhoseErasureOvertakesARepeatedReplacement,

	// Nobody is handed out who was erased or has opted out.
	TestDefaultsHandOutNobodyWhoLeft,
	TestAnOptOutLastsByDefault,
	TestAClusterKeepsItsProtectedSegmentsUnlessTheFileNamesSome,
	TestAnErasureKeepsAnOptOut,
	TestAWriterUndoesNoErasure,
	TestALookupIsCurrentOrFails,
	TestListsOfADamagedTable,
	TestListsHonourWritesInQuarantine,
	TestARestoredClusterServesNobodyUntilItsResync,
	TestOlderDisksServeNobodyWhilePostgresIsDown,
	TestARestoredJobUndoesNoErasure,
	TestErasureWaitsForPostgresAndFailsIfARowRemains,
	TestAnAccessRequestShowsAllThatIsHeld,
	TestSuppressionsAndTheirLiftsSurviveAResync,
	TestASuppressedIDThatIsSentAgainIsPurgedAgain,
	TestDataThatWasSetAsideIsPurged,
	TestFilesOfIDsArePrivate,
	TestAnOpenNodeRefusesAForeignHostName,
	TestAProtectedSegmentKeepsItsMembers,
	TestADraftIsOnlyItsOwners,
	TestASyncThatCannotAddTakesOutOptOuts,

	// Imports.
	TestUploadsEqualAPlainMap,
	TestAnImportUndoesNothingThatCameLater,
	TestAnOptOutStandsWhileAQueryRuns,
	TestReleasedCommandReplacesWithoutAnUpload,
	TestWordingDoesNotMatterToAnImport,
	TestWordingDoesNotMatterToAnExport,

	// Findings, the console and the log.
	TestFindingsOfDeadNodes,
	TestLastingRefusalsAreAFinding,
	TestFindingsKeepToATokensTitles,
	TestOnlyTheFindingNamesTheSegmentAtWhichTheCopyFails,
	TestACheckDoesNotPassAStuckOrRefusedErasure,
	TestConsoleList,
	TestConsoleReports,
	TestConsoleUsesWhatItShows,
	TestConsoleShowsNothingWithoutItsToken,
	TestDevLogsNoWarning,
}
