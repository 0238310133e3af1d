// Command writer drives a writer, as writer.py does: see writers_test.go.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"headcount/client"
)

func main() {
	var o struct {
		URLs               []string
		Token              string
		Interval, RetryFor float64
		RecordsMax         int
		Drop               bool
	}
	check(json.Unmarshal([]byte(os.Args[1]), &o))
	script, err := os.ReadFile(os.Args[2])
	check(err)
	headcount, err := client.New(client.Options{Token: o.Token}, o.URLs...)
	check(err)
	writer, err := headcount.NewWriter(client.WriterOptions{
		Failed: failed, Interval: seconds(o.Interval), RecordsMax: o.RecordsMax, DropWhenFull: o.Drop, RetryFor: seconds(o.RetryFor),
	})
	check(err)
	for _, line := range strings.Split(strings.TrimSpace(string(script)), "\n") {
		words := append(strings.Fields(line), "", "")
		follow(context.Background(), headcount, writer, words[0], words[1:])
	}
	check(writer.Close(context.Background()))
}

func follow(ctx context.Context, headcount *client.Client, writer *client.Writer, command string, words []string) {
	switch command {
	case "add":
		m := client.Membership{ID: words[0], Segment: words[1], Lifetime: client.For(24 * time.Hour)}
		writer.Write(ctx, client.Change{Membership: m, Order: client.Order(words[2])})
	case "remove":
		m := client.Membership{ID: words[0], Segment: words[1]}
		writer.Write(ctx, client.Change{Membership: m, Remove: true, Order: client.Order(words[2])})
	case "sleep":
		time.Sleep(seconds(words[0]))
	case "await":
		for user := (client.User{}); len(user.Segments) == 0; time.Sleep(10 * time.Millisecond) {
			user, _ = headcount.User(ctx, words[0])
		}
	case "count":
		version, err := writer.Flush(ctx)
		check(err)
		count, err := headcount.Count(ctx, words[0], client.AtLeast(version))
		check(err)
		fmt.Println("count", count)
	case "abort":
		soon, cancel := context.WithTimeout(ctx, seconds(words[0]))
		defer cancel()
		_ = writer.Close(soon) // the changes that are left are reported
	}
}

func failed(c client.Change, err error) {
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
	fmt.Println(c.ID, outcome, cmp.Or(code, "-"))
}

func seconds(number any) time.Duration {
	d, err := time.ParseDuration(fmt.Sprint(number, "s"))
	check(err)
	return d
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
