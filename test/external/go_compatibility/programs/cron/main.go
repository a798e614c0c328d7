package main

import (
	"example.com/compatibility/must"
	"github.com/robfig/cron/v3"
)

func main() {
	scheduler := cron.New(cron.WithSeconds())
	must.Get(scheduler.AddFunc("CRON_TZ=Asia/Tokyo */2 * * * * *", func() { must.Report("hello") }))
	scheduler.Run()
}
