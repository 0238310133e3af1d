package systemtest

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"headcount/systemtest/internal/harness"
)

const importedTitle = "imported"

// importCommand reads standard input, because a state file names any other input by its path.
func (f *fixture) importCommand(stateFile string) *exec.Cmd {
	command := exec.CommandContext(f.t.Context(), f.program, "import", "--url", f.Nodes[0].Base, "--from", "ndjson", "--state", stateFile, "-")
	command.Env = harness.EnvironWithoutSettings()
	return command
}

// importedRecords returns the progress that the text of a state file has.
func importedRecords(state []byte) (int, error) {
	var progress struct{ Records int }
	if err := json.Unmarshal(state, &progress); err != nil {
		return 0, err
	}
	if progress.Records == 0 {
		return 0, errors.New("no record is acknowledged")
	}
	return progress.Records, nil
}

// interruptImport kills an import that repeats one record, and keeps its state file.
func (f *fixture) interruptImport() {
	f.t.Helper()
	const id = "imported-early"
	expiry, stateFile := f.inDays(100), filepath.Join(f.t.TempDir(), "state")
	command := f.importCommand(stateFile)
	command.Stderr = f.t.Output()
	command.Stdin = strings.NewReader(strings.Repeat(recordOf(id, importedTitle, expiry)+"\n", 1_000_000)) // seconds of work
	if err := command.Start(); err != nil {
		f.t.Fatal(err)
	}
	harness.WaitConverging(f.t, "the import recording its progress", func() error {
		state, _ := os.ReadFile(stateFile) // a missing file has no progress
		_, err := importedRecords(state)
		return err
	})
	if err := command.Process.Kill(); err != nil {
		f.t.Fatal(err)
	}
	_ = command.Wait() // it reports the signal
	f.ImportState = harness.ReadText(f.t, stateFile)
	f.note(importedTitle, expiry, id)
}

// resumeImport goes on from the state file. In place of the records that it must skip, the input has another ID of the same length.
func (f *fixture) resumeImport() {
	f.t.Helper()
	const id = "imported-later"
	records, err := importedRecords([]byte(f.ImportState))
	if err != nil {
		f.t.Fatal(err)
	}
	expiry := f.inDays(100)
	command := f.importCommand(harness.WriteInput(f.t, "state", f.ImportState))
	skipped := strings.Repeat(recordOf("imported-twice", importedTitle, expiry)+"\n", records)
	command.Stdin = strings.NewReader(skipped + recordOf(id, importedTitle, expiry) + "\n")
	output, err := command.CombinedOutput()
	if f.release == "0.1.0" { // it described the input in other words, so every later release has its import start over
		if err == nil || !strings.Contains(string(output), "delete it to start from the beginning") {
			f.t.Errorf("resuming the import: %v\n%s", err, output)
		}
		return
	}
	if err != nil {
		f.t.Fatalf("resuming the import: %v\n%s", err, output)
	}
	f.note(importedTitle, expiry, id)
}
