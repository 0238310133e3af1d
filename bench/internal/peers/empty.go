package peers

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

	"headcount/bench/internal/drive"
	"headcount/internal/secure"
	"headcount/tools/dial"
)

// EmptyCommand makes the bench a server that does nothing. Other commands start it; it is no
// part of the usage.
const EmptyCommand = "empty"

const (
	EmptyPort         = 40      // the first process's port, as an offset from the cluster's
	emptyBodyBytesMax = 4 << 20 // above the largest request of a load
)

// StartEmpty starts processes that only reply with replyBytes bytes. If syncFile is given, they also write each request
// to that file and sync it. The credentials belong to a local cluster. If that cluster uses TLS, so do the processes,
// with the certificate of its first node.
func StartEmpty(ctx context.Context, as dial.Credentials, port, processes, replyBytes int, syncFile string) (*drive.Service, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	var commands [][]string
	var addresses []string
	for i := range processes {
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port+EmptyPort+i))
		command := []string{program, EmptyCommand, address, strconv.Itoa(replyBytes), syncFile}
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
	open := func(ctx context.Context, number int, w drive.Workload) (drive.Sender, error) {
		w.TLS = trust // the write that shows a process to have started has none
		return drive.OpenHTTP(addresses)(ctx, number, w)
	}
	return drive.StartPrograms(ctx, open, commands...)
}

// ServeEmpty answers every request with a 200 until ctx ends.
func ServeEmpty(ctx context.Context, args []string) error {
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
