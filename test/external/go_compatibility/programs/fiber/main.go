package main

import (
	"example.com/compatibility/must"
	"github.com/gofiber/fiber/v2"
)

func main() {
	app := fiber.New()
	app.Get("/greet/:word", func(c *fiber.Ctx) error { return c.JSON(fiber.Map{"greeting": c.Params("word")}) })
	must.Do(app.Listen(":3000"))
}
