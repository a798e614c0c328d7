package main

import (
	"example.com/compatibility/must"
	"github.com/gin-gonic/gin"
)

func main() {
	router := gin.Default()
	router.GET("/greet/:word", func(c *gin.Context) { c.JSON(200, gin.H{"greeting": c.Param("word")}) })
	must.Do(router.Run(":3000"))
}
