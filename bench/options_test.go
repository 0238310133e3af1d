package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"slices"
	"testing"
)

func TestOptionsOutOfBoundsAreRefused(t *testing.T) {
	for _, args := range [][]string{
		{"--against", "headcount", "--url", "http://a"},
		{"--nodes", "0"},
		{"--against-nodes", "11"},
		{"--against-nodes", "9", "--connections", "10000"},
		{"--idle", "1s", "--url", "http://a"},
		{"--set", "snapshot_bytes"},
		{"--url", "127.0.0.1:8000"},
		{"--url", "ftp://127.0.0.1:8000"},
		{"--url", "http://127.0.0.1:8000/api"},
		{"--url", "http://127.0.0.1:8000,"},
		{"--url", "http://a,http://b", "--connections", "1"},
		{"--url", "http://a", "--connections", "20000"},
		{"--url", "http://a", "--duration", "1ms"},
		{"--url", "http://a", "--duration", "2h"},
		{"--url", "http://a", "--segments", "0"},
		{"--url", "http://a", "--segments", "10001"},
		{"--url", "http://a", "--users", "0"},
		{"--url", "http://a", "--bulk", "-1"},
		{"--url", "http://a", "--bulk", "10001"},
		{"--url", "http://a", "--bulk", "10000", "--connections", "2000"},
		{"--url", "http://a", "--runs", "0"},
		{"--url", "http://a", "--rate", "-1"},
		{"--url", "http://a", "--rate", "NaN"},
		{"--url", "http://a", "--rate", "1e9"},
		{"--url", "http://a", "--beside", "10"},
		{"--url", "http://a", "more"},
		{"--url", "http://a", "--unheard-of"},
	} {
		var errs bytes.Buffer
		exit := run(t.Context(), append([]string{"load"}, args...), io.Discard, &errs)
		if exit != exitUsage || errs.Len() == 0 {
			t.Errorf("%q: exit status %d, said %q; want %d and a reason", args, exit, errs.String(), exitUsage)
		}
	}
}

func TestOptionsHaveDefaults(t *testing.T) {
	var c loadCommand
	flags := flag.NewFlagSet("load", flag.ContinueOnError)
	c.define(flags)
	if err := parse(flags, []string{"--url", "http://10.0.0.1:8000/, http://10.0.0.2"}, &c); err != nil {
		t.Fatal(err)
	}
	if want := []string{"10.0.0.1:8000", "10.0.0.2:80"}; !slices.Equal(c.cluster.addresses, want) {
		t.Errorf("addresses %q, want %q", c.cluster.addresses, want)
	}
	if c.alone || c.connections != 256 || c.load.Records() != 1 || c.load.Seed == 0 {
		t.Errorf("%+v", c)
	}
}

func TestUnknownCommandsAreRefused(t *testing.T) {
	for _, args := range [][]string{nil, {"lode"}} {
		if exit := run(context.Background(), args, io.Discard, io.Discard); exit != exitUsage {
			t.Errorf("%q: exit status %d, want %d", args, exit, exitUsage)
		}
	}
	if exit := run(context.Background(), []string{"load", "--help"}, io.Discard, io.Discard); exit != exitGood {
		t.Errorf("load --help: exit status %d", exit)
	}
}

func TestTheSecondClusterDiffersInWhatIsGiven(t *testing.T) {
	var c loadCommand
	flags := flag.NewFlagSet("load", flag.ContinueOnError)
	c.define(flags)
	args := []string{"--set", "cluster.shards=3", "--set", "raft.log_store=bolt", "--against-nodes", "9", "--against-set", "cluster.shards=9"}
	if err := parse(flags, args, &c); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"3 256 cluster.shards=3 raft.log_store=bolt", "9 768 cluster.shards=9 raft.log_store=bolt"} {
		one := c.contenders()[i]
		if got := fmt.Sprint(one.nodes.Nodes, one.connections, &one.nodes.Settings); got != want {
			t.Errorf("cluster %d is %q, want %q", i, got, want)
		}
	}
}
