package atomicraft_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
)

// address is that of the real server which the tests and examples share.
var address string

// webProxy is the environment's proxy. Go reads that setting once, and never uses it for 127.0.0.1.
var webProxy = must(net.Listen("tcp", "127.0.0.1:0"))

// logged has the output of the default logger of log/slog.
var logged logLines

type logLines struct{ lines sync.Map }

func (l *logLines) Write(line []byte) (int, error) {
	l.lines.Store(string(line), nil)
	return len(line), nil
}

// about returns the lines that contain a text.
func (l *logLines) about(text string) (found string) {
	for line := range l.lines.Range {
		if strings.Contains(line.(string), text) {
			found += line.(string)
		}
	}
	return found
}

func TestMain(m *testing.M) {
	server := exec.Command("node", "../../server/main.ts", "--port=0", "--log-format=json")
	output, writer := io.Pipe()
	server.Stdout, server.Stderr = writer, writer
	if err := server.Start(); err != nil {
		log.Fatalf("%v; run npm ci in the root of the repository", err)
	}
	exited := make(chan struct{})
	go func() {
		_ = server.Wait()
		_ = writer.Close()
		close(exited)
	}()
	var printed string
	for lines := bufio.NewScanner(output); address == "" && lines.Scan(); printed += lines.Text() + "\n" {
		var line struct {
			Msg, Message string
			Port         int
		}
		if json.Unmarshal(lines.Bytes(), &line) == nil && line.Msg+line.Message == "serving" {
			address = fmt.Sprint("127.0.0.1:", line.Port)
		}
	}
	if address == "" {
		log.Fatalf("the server did not start:\n%s", printed)
	}
	go func() { _, _ = io.Copy(io.Discard, output) }()
	_ = os.Setenv("ATOMIC_URL", "atomicraft://"+address)
	_ = os.Setenv("HTTPS_PROXY", "http://"+webProxy.Addr().String())
	_, _ = os.Unsetenv("NO_PROXY"), os.Unsetenv("no_proxy")
	log.SetOutput(&logged)
	m.Run()
	_ = server.Process.Signal(os.Interrupt)
	<-exited
}
