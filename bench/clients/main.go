// Command clients is measure.py for the writer of the Go client. It uses only the client, so it also builds in another checkout.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"syscall"
	"time"

	"headcount/client"
)

func main() {
	job, url := os.Args[1], os.Args[2]
	count, err := strconv.Atoi(os.Args[4])
	check(err)
	repeats := 1
	if job == "repeats" {
		repeats = 10
	}
	write(url, count/2, repeats) // to warm up
	processor, wall := processorTime(), time.Now()
	write(url, count, repeats)
	fmt.Println((processorTime() - processor).Seconds(), time.Since(wall).Seconds())
}

func write(url string, times, repeats int) {
	ctx := context.Background()
	headcount, err := client.New(client.Options{}, url)
	check(err)
	writer, err := headcount.NewWriter(client.WriterOptions{Failed: func(_ client.Change, err error) { check(err) }})
	check(err)
	for number := range times {
		user := number / repeats
		writer.Add(ctx, client.Membership{ID: "u" + strconv.Itoa(user), Segment: "segment" + strconv.Itoa(user%50), Lifetime: 14 * 86400})
	}
	check(writer.Close(ctx))
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
