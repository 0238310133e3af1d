// Command driver gives a script to the client, as driver.py does: see scenario_test.go.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"headcount/client"
)

type driver struct {
	headcount *client.Client
	careful   *client.Client // for removals, without retries, as docs/CLIENTS.md advises
	writer    *client.Writer
	version   client.Version
}

func main() {
	var o struct {
		URLs                        []string
		Token                       string
		Attempts, RecordsMax        int
		Timeout, Interval, RetryFor json.Number
		Exact, Drop                 bool
	}
	check(json.Unmarshal([]byte(os.Args[1]), &o))
	script, err := os.ReadFile(os.Args[2])
	check(err)

	var d driver
	options := client.Options{Token: o.Token, AttemptTimeout: seconds(string(o.Timeout)), ExactExpiries: o.Exact}
	if d.careful, err = client.New(options, o.URLs...); err != nil {
		fmt.Println("refused")
		return
	}
	options.RetriesMax = o.Attempts - 1
	d.headcount, err = client.New(options, o.URLs...)
	check(err)
	d.writer, err = d.headcount.NewWriter(client.WriterOptions{
		Failed:   func(c client.Change, err error) { fmt.Println(c.ID, outcome(err)) },
		Interval: seconds(string(o.Interval)), RecordsMax: o.RecordsMax, DropWhenFull: o.Drop, RetryFor: seconds(string(o.RetryFor)),
	})
	check(err)
	for _, line := range strings.Split(strings.TrimSpace(string(script)), "\n") {
		words := append(strings.Fields(line), "", "", "")
		d.follow(context.Background(), words[0], words[1:])
	}
	check(d.writer.Close(context.Background()))
}

func (d *driver) follow(ctx context.Context, command string, words []string) {
	removal := client.Change{Membership: client.Membership{ID: words[0], Segment: words[1]}, Remove: true, Order: client.Order(words[2])}
	addition := removal
	addition.Remove, addition.Lifetime = false, client.For(24*time.Hour)
	switch {
	case command == "put":
		d.tell(d.headcount.Write(ctx, addition))
	case command == "delete" && removal.Order != "":
		d.tell(d.headcount.Write(ctx, removal))
	case command == "delete":
		d.tell(d.careful.Write(ctx, removal))
	case command == "erase" && words[1] == "never":
		d.tell(d.careful.Suppress(ctx, words[0], client.Forever))
	case command == "erase":
		d.tell(d.careful.Erase(ctx, words[0]))
	case command == "lookup":
		d.lookUp(ctx, words[0], seconds(cmp.Or(words[1], "Infinity")))
	case command == "disconnect":
		d.headcount.Close()
	case command == "add":
		d.writer.Write(ctx, addition)
	case command == "remove":
		d.writer.Write(ctx, removal)
	case command == "sleep":
		time.Sleep(seconds(words[0]))
	case command == "await":
		for user := (client.User{}); len(user.Segments) == 0; time.Sleep(10 * time.Millisecond) {
			user, _ = d.headcount.User(ctx, words[0])
		}
	case command == "count":
		version, err := d.writer.Flush(ctx)
		check(err)
		count, err := d.headcount.Count(ctx, words[0], client.AtLeast(version.Merge(d.version)))
		check(err)
		fmt.Println("count", count)
	case command == "close":
		soon, cancel := context.WithTimeout(ctx, seconds(words[0]))
		defer cancel()
		_ = d.writer.Close(soon) // the changes that are left are reported
	}
}

func (d *driver) tell(written client.Written, err error) {
	if err != nil {
		fmt.Println(outcome(err))
		return
	}
	d.version = written.Version
	fmt.Println("done")
}

func (d *driver) lookUp(ctx context.Context, id string, within time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	users, err := d.headcount.Users(ctx, []string{id}, client.AtLeast(d.version))
	if err != nil {
		fmt.Println("failed")
		return
	}
	words := []string{"in"}
	for _, s := range users[0].Segments {
		words = append(words, s.Title)
	}
	fmt.Println(strings.Join(words, " "))
}

func outcome(err error) string {
	if errors.Is(err, client.ErrUnknown) == errors.Is(err, client.ErrNotApplied) {
		log.Fatal("not exactly one outcome: ", err)
	}
	outcome, code := "not-applied", ""
	if errors.Is(err, client.ErrUnknown) {
		outcome = "unknown"
	}
	var problem *client.Problem
	if errors.As(err, &problem) {
		code = problem.Code
	} else if errors.Is(err, client.ErrDropped) {
		code = "dropped"
	}
	return outcome + " " + cmp.Or(code, "-")
}

func seconds(text string) time.Duration {
	number, err := strconv.ParseFloat(text, 64)
	check(err)
	return time.Duration(math.Min(number, 1e9) * float64(time.Second))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
