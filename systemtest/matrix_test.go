package systemtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math/rand/v2"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"headcount/internal/failpoint"
	"headcount/internal/testenv"
	"headcount/systemtest/internal/harness"
)

// matrixCase is one fault at one step of an operation.
type matrixCase struct {
	operation matrixOperation
	matrixStep
	fault string // kill, pause or cut
	role  string // leader or follower, of the step's group
}

func (c matrixCase) name() string {
	return strings.Join([]string{c.operation.name, path.Base(string(c.step)), c.fault, c.role}, "-")
}

func (o matrixOperation) cases() (all []matrixCase) {
	for _, step := range o.steps {
		for _, fault := range []string{"kill", "pause", "cut"} {
			for _, role := range []string{"leader", "follower"} {
				all = append(all, matrixCase{o, step, fault, role})
			}
		}
	}
	return all
}

// chosenCases returns the cases whose names match HEADCOUNT_SYSTEMTEST_MATRIX, or else one case of each operation.
func chosenCases(t *testing.T) (chosen []matrixCase) {
	pattern := os.Getenv("HEADCOUNT_SYSTEMTEST_MATRIX")
	if pattern == "" {
		random := rand.New(rand.NewPCG(chaosSeed(t), 0))
		for _, o := range matrixOperations {
			cases := o.cases()
			chosen = append(chosen, cases[random.IntN(len(cases))])
		}
		return chosen
	}
	wanted, err := regexp.Compile(pattern)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range matrixOperations {
		chosen = append(chosen, slices.DeleteFunc(o.cases(), func(c matrixCase) bool { return !wanted.MatchString(c.name()) })...)
	}
	if len(chosen) == 0 {
		t.Fatalf("no case matches %q: names are like %s", pattern, matrixOperations[0].cases()[0].name())
	}
	return chosen
}

// TestMatrix causes faults at the steps of operations. Each case has a cluster and a network of its own.
func TestMatrix(t *testing.T) {
	cases, program := chosenCases(t), harness.BuildWithFailpoints(t)
	var (
		places  = make(chan struct{}, max(harness.GetenvInt(t, "HEADCOUNT_SYSTEMTEST_CLUSTERS", 3), 1))
		running sync.WaitGroup
		mu      sync.Mutex
		ran     int
		failed  []string
	)
	for _, c := range cases {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			t.Run(c.name(), func(t *testing.T) {
				if inside, err := harness.InNamespaces(t); err != nil {
					testenv.Unavailable(t, err)
				} else if inside {
					newTrial(t, c, program).run()
					return
				}
				mu.Lock()
				defer mu.Unlock()
				if ran++; t.Failed() {
					failed = append(failed, fmt.Sprint("\nmake matrix CASE=", c.name()))
				}
			})
		})
	}
	if running.Wait(); os.Getenv(harness.InsideName) == "" {
		t.Logf("%d of %d cases ran, %d failed%s", ran, len(cases), len(failed), strings.Join(failed, ""))
	}
}

func TestEveryStepIsInTheMatrix(t *testing.T) {
	covered := map[failpoint.Step]bool{}
	for _, o := range matrixOperations {
		for _, s := range o.steps {
			covered[s.step] = true
		}
	}
	source, err := parser.ParseFile(token.NewFileSet(), "../internal/failpoint/step.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for part := range ast.Preorder(source) {
		if constant, ok := part.(*ast.ValueSpec); ok && fmt.Sprint(constant.Type) == "Step" {
			step, _ := strconv.Unquote(constant.Values[0].(*ast.BasicLit).Value)
			if !covered[failpoint.Step(step)] {
				t.Errorf("no case has the step %s: add it to matrixOperations", step)
			}
			delete(covered, failpoint.Step(step))
		}
	}
	if len(covered) > 0 {
		t.Errorf("step.go does not declare %v", covered)
	}
}
