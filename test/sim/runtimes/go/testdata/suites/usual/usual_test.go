package usual

import (
	_ "embed"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

//go:embed testdata/greeting.txt
var embedded string
var server *httptest.Server

func TestMain(m *testing.M) {
	server = httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	m.Run()
}

func TestHTTP(t *testing.T) {
	response, err := http.Get(server.URL)
	require.NoError(t, err)
	require.Equal(t, 404, response.StatusCode)
	_, err = http.Get("http://localhost:1")
	require.Error(t, err)
}

func TestFiles(t *testing.T) {
	_, source, _, _ := runtime.Caller(0)
	for _, folder := range []string{".", filepath.Dir(source)} {
		text, err := os.ReadFile(filepath.Join(folder, "testdata/greeting.txt"))
		require.NoError(t, err)
		require.Equal(t, embedded, string(text))
	}
	require.NoError(t, os.CopyFS(t.TempDir(), os.DirFS(".")))
}

func TestParallel(t *testing.T) {
	meeting := make(chan bool)
	t.Run("sends", func(t *testing.T) { t.Parallel(); meeting <- true })
	t.Run("receives", func(t *testing.T) { t.Parallel(); <-meeting })
}

func TestOutput(t *testing.T) {
	fmt.Print("--- FAIL: TestOutput (0.00s)\nno line break")
}

func TestSynctest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		time.Sleep(time.Hour)
		require.Equal(t, time.Hour, time.Since(start))
	})
}

func TestSkipped(t *testing.T) {
	t.Skip("not today")
}

func FuzzSeeds(f *testing.F) {
	f.Add(1)
	f.Fuzz(func(*testing.T, int) {})
}

// The work before the flake stands for the boot of a server.
func TestLateFlake(t *testing.T) {
	for range 1000 {
		time.Now()
	}
	done := make(chan struct{})
	go func() { close(done) }() // late
	time.Sleep(3 * time.Millisecond)
	select {
	case <-done:
	default:
		t.Fatal("the worker has not finished")
	}
}
