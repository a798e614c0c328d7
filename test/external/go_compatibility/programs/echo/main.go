package main

import (
	"example.com/compatibility/must"
	"github.com/labstack/echo/v4"
	"github.com/labstack/echo/v4/middleware"
)

func main() {
	server := echo.New()
	server.Use(middleware.Recover(), middleware.RequestID())
	server.GET("/greet/:word", func(c echo.Context) error { return c.JSON(200, echo.Map{"greeting": c.Param("word")}) })
	must.Do(server.Start(":3000"))
}
