package main

import (
	"net/http"

	"example.com/compatibility/must"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

func main() {
	promauto.NewCounter(prometheus.CounterOpts{Name: "hello_total"}).Inc()
	must.Do(http.ListenAndServe(":3000", promhttp.Handler()))
}
