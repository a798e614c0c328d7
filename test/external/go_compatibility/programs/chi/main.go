package main

import (
	"net/http"

	"example.com/compatibility/must"
	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"
)

func main() {
	router := chi.NewRouter()
	router.Use(middleware.RequestID, middleware.Logger)
	router.Get("/greet/{word}", func(w http.ResponseWriter, r *http.Request) { w.Write([]byte(chi.URLParam(r, "word"))) })
	must.Do(http.ListenAndServe(":3000", router))
}
