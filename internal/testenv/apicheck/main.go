// Command apicheck fails if the module's exported Go API is incompatible with that of a release.
// It runs at the top of a clone that has the releases in its history:
//
//	go run ./internal/testenv/apicheck scripts/api/*.txt
//
// Each file is named after the commit of a release. Its lines are the incompatible changes since that
// release that are accepted; empty lines and lines that begin with # are ignored.
//
// Package golang.org/x/exp/apidiff decides what is incompatible. Its own command is not used, because
// it rejects a type that moves under internal/ and leaves an alias: see [adoptAliasedTypes].
package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: apicheck COMMIT.txt...")
		os.Exit(2)
	}
	problems, err := check(os.Args[1:])
	if err != nil {
		problems = append(problems, err.Error())
	}
	for _, problem := range problems {
		fmt.Fprintln(os.Stderr, "apicheck:", problem)
	}
	if len(problems) > 0 {
		os.Exit(1)
	}
}

// check compares the work tree with the releases that the files are named after. It returns a
// line for each incompatible change that a file does not list, and for each listed one that is gone.
func check(files []string) (problems []string, err error) {
	current, err := load(".")
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		accepted, err := readLines(file)
		if err != nil {
			return problems, err
		}
		commit := strings.TrimSuffix(filepath.Base(file), ".txt")
		released, err := loadCommit(commit)
		if err != nil {
			return problems, err
		}
		changes := incompatibleChanges(released, current)
		for _, change := range changes {
			if !slices.Contains(accepted, change) {
				problems = append(problems, fmt.Sprintf("incompatible with %s: %s", commit, change))
			}
		}
		for _, change := range accepted {
			if !slices.Contains(changes, change) {
				problems = append(problems, fmt.Sprintf("%s lists a change that is gone: %s", file, change))
			}
		}
	}
	return problems, nil
}

// readLines returns the lines of a file that are neither empty nor comments.
func readLines(file string) (lines []string, err error) {
	text, err := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	return lines, err
}

// loadCommit returns the API that the module had at a commit.
func loadCommit(commit string) (api, error) {
	dir, err := os.MkdirTemp("", "apicheck")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	archive := filepath.Join(dir, "source.tar")
	if output, err := exec.Command("git", "archive", "-o", archive, commit).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("reading commit %s (a shallow clone lacks it: git fetch --unshallow): %w\n%s", commit, err, output)
	}
	if output, err := exec.Command("tar", "-x", "-f", archive, "-C", dir).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("unpacking commit %s: %w\n%s", commit, err, output)
	}
	return load(dir)
}
