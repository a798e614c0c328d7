// These tests pass natively too.
package linux

import (
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestSystemCallsTakeTime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	expired := time.After(time.Millisecond)
	start := time.Now()
	for range 1000 {
		assert.NoError(t, os.WriteFile(path, []byte("data"), 0o644))
	}
	assert.Greater(t, time.Since(start), time.Millisecond)
	assert.Len(t, ready(expired), 1)
}

func fibonacci(n int) int {
	if n < 2 {
		return n
	}
	return fibonacci(n-1) + fibonacci(n-2)
}

func TestComputingTakesTime(t *testing.T) {
	rounds := 0
	for expired := time.After(100 * time.Millisecond); ready(expired) == nil; rounds++ {
		fibonacci(25)
	}
	assert.Less(t, rounds, 2000)
}

func ready(channel <-chan time.Time) (values []time.Time) {
	select {
	case value := <-channel:
		return append(values, value)
	default:
		return nil
	}
}

func TestFilesOutsideTheModule(t *testing.T) {
	_, file, _, _ := runtime.Caller(0)
	for _, base := range []string{".", filepath.Dir(file)} {
		assert.FileExists(t, filepath.Join(base, "../../probe/go.mod"))
	}
	assert.FileExists(t, "../../../testdata/suites/go.mod")
	entries, _ := os.ReadDir(".")
	assert.Len(t, entries, 1)
	t.Chdir(t.TempDir())
	assert.FileExists(t, file)
}

func TestDefaultTimeout(t *testing.T) {
	deadline, _ := t.Deadline()
	assert.InDelta(t, 10, time.Until(deadline).Minutes(), 1)
	// A TLS record starts with the byte that marks the lines of package testing.
	os.Stdout.WriteString("a\x16b")
}

func TestBubbleIsExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		time.Sleep(time.Microsecond)
		assert.Equal(t, time.Microsecond, time.Since(start))
	})
}

func TestUnixSocketsAreFiles(t *testing.T) {
	listen := func(name string) net.Listener {
		listener, err := net.Listen("unix", name)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { listener.Close() })
		return listener
	}
	dial := func(name string) error {
		connection, err := net.Dial("unix", name)
		if err == nil {
			connection.Close()
		}
		return err
	}
	first := t.TempDir()
	t.Chdir(first)
	assert.Equal(t, "peer", listen("peer").Addr().String())
	t.Chdir(t.TempDir())
	assert.ErrorIs(t, dial("peer"), syscall.ENOENT)
	assert.NoError(t, dial(filepath.Join(first, "peer")))

	second := listen("peer")
	_, err := net.Listen("unix", "peer")
	assert.ErrorIs(t, err, syscall.EADDRINUSE)
	second.Close()
	assert.NoFileExists(t, "peer")

	stale := listen("stale").(*net.UnixListener)
	stale.SetUnlinkOnClose(false)
	stale.Close()
	assert.ErrorIs(t, dial("stale"), syscall.ECONNREFUSED)

	listen("replaced")
	status, _ := os.Stat("replaced")
	assert.Equal(t, os.ModeSocket, status.Mode().Type())
	_, err = os.ReadFile("replaced")
	assert.ErrorIs(t, err, syscall.ENXIO)
	assert.NoError(t, os.Rename("replaced", "renamed"))
	assert.NoError(t, dial("renamed"))
	assert.NoError(t, os.WriteFile("replaced", nil, 0o644))
	assert.ErrorIs(t, dial("replaced"), syscall.ECONNREFUSED)
	assert.NoError(t, os.Remove("replaced"))
	listen("replaced")
	assert.NoError(t, dial("replaced"))

	server := listen("closing")
	client, _ := net.Dial("unix", "closing")
	accepted, _ := server.Accept()
	accepted.Close()
	_, err = client.Write([]byte("x"))
	assert.ErrorIs(t, err, syscall.EPIPE)
	assert.NoError(t, client.(*net.UnixConn).CloseWrite())
	client.Close()

	t.Chdir(first)
	assert.NoError(t, os.Rename(first, first+".moved"))
	assert.NoError(t, dial("peer"))
	directory, _ := syscall.Getwd()
	assert.Equal(t, first+".moved", directory)
	assert.NoError(t, os.Rename(directory, first))

	assert.NoError(t, dial(listen("").Addr().String()))
	_, err = net.Listen("unix", strings.Repeat("a", 120))
	assert.ErrorIs(t, err, syscall.EINVAL)
}
