// A server whose third request behaves as the variable THIRD says.
package main

import (
	"log"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

func main() {
	var count atomic.Int32
	log.Fatal(http.ListenAndServe(":80", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if count.Add(1) != 3 {
			return
		}
		switch os.Getenv("THIRD") {
		case "hangs":
			select {}
		case "stops in its body":
			w.Write([]byte("["))
			w.(http.Flusher).Flush()
			select {}
		case "is slow":
			time.Sleep(8 * time.Second)
		case "is cancelled":
			<-r.Context().Done()
		}
	})))
}
