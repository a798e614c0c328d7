package main

import (
	"os"

	"example.com/compatibility/must"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
)

type Greeting struct {
	gorm.Model
	Word string
}

func main() {
	db := must.Get(gorm.Open(postgres.Open(os.Getenv("DATABASE_URL"))))
	must.Do(db.AutoMigrate(&Greeting{}))
	must.Do(db.Create(&Greeting{Word: "hello"}).Error)
	var found Greeting
	must.Do(db.First(&found).Error)
	must.Report(found.Word)
}
