package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/valyala/fasthttp"

	"headcount/secure"
	"headcount/tools"
)

// emptyCommand makes the bench a server that does nothing. Other commands start it; it is no
// part of the usage.
const emptyCommand = "empty"

const (
	emptyPort         = 40      // of the first one, above the cluster's
	emptyBodyBytesMax = 4 << 20 // above the largest request of a load
)

// startEmpty starts processes that do nothing but to reply with so many bytes, and to write the
// request into a file and sync it if one is given. As many as a cluster has nodes are as many
// processes and listeners.
func startEmpty(ctx context.Context, port, processes, replyBytes int, syncFile string) (*service, error) {
	return startEmptyAs(ctx, tools.Credentials{}, port, processes, replyBytes, syncFile)
}

// startEmptyAs is [startEmpty] for the clients of a local cluster. If that has TLS, so have the processes,
// with the certificate of its first node.
func startEmptyAs(ctx context.Context, as tools.Credentials, port, processes, replyBytes int, syncFile string) (*service, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	var commands [][]string
	var addresses []string
	for i := range processes {
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port+emptyPort+i))
		command := []string{program, emptyCommand, address, strconv.Itoa(replyBytes), syncFile}
		if as.CA != "" {
			pair := secure.Dir(filepath.Dir(as.CA)).Node("n1")
			address, command = "https://"+address, append(command, pair.Cert, pair.Key)
		}
		addresses, commands = append(addresses, address), append(commands, command)
	}
	trust, err := as.TLS()
	if err != nil {
		return nil, err
	}
	open := func(ctx context.Context, number int, w workload) (sender, error) {
		w.tls = trust // the write that shows a process to have started has none
		return openHTTP(addresses)(ctx, number, w)
	}
	return startPrograms(ctx, open, commands...)
}

// serveEmpty answers every request with a 200 until ctx ends.
func serveEmpty(ctx context.Context, args []string) error {
	if len(args) != 3 && len(args) != 5 {
		return fmt.Errorf("give an address, the bytes of a reply, a file or nothing, and for TLS a certificate and its key")
	}
	replyBytes, err := strconv.Atoi(args[1])
	if err != nil {
		return err
	}
	file, err := openSynced(args[2])
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", args[0])
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	body := bytes.Repeat([]byte{' '}, replyBytes)
	server := fasthttp.Server{
		Handler: func(ctx *fasthttp.RequestCtx) {
			if err := file.write(ctx.PostBody()); err != nil {
				ctx.Error(err.Error(), fasthttp.StatusInternalServerError)
				return
			}
			if replyBytes > 0 {
				ctx.SetContentType("application/json")
				ctx.Response.SetBodyRaw(body)
			}
		},
		MaxRequestBodySize: emptyBodyBytesMax,
	}
	if len(args) == 5 {
		return server.ServeTLS(listener, args[3], args[4])
	}
	return server.Serve(listener)
}

// synced is a file whose beginning is overwritten again and again. Its size never changes, so
// that to sync it is to write those bytes and nothing else: no log that has to grow can be
// faster. Nil: there is none.
type synced struct {
	mu   sync.Mutex
	file *os.File
}

func openSynced(name string) (*synced, error) {
	if name == "" {
		return nil, nil
	}
	file, err := os.Create(name)
	if err != nil {
		return nil, err
	}
	s := &synced{file: file}
	return s, s.write(make([]byte, emptyBodyBytesMax))
}

func (s *synced) write(body []byte) error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.file.WriteAt(body, 0); err != nil {
		return err
	}
	return s.file.Sync()
}
