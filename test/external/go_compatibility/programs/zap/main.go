package main

import (
	"encoding/json"
	"os"

	"example.com/compatibility/must"
	"go.uber.org/zap"
)

func main() {
	config := zap.NewProductionConfig()
	config.OutputPaths = []string{"app.log"}
	logger := must.Get(config.Build())
	logger.Info("greeted", zap.String("word", "hello"))
	must.Do(logger.Sync())
	var line struct{ Word string }
	must.Do(json.Unmarshal(must.Get(os.ReadFile("app.log")), &line))
	must.Report(line.Word)
}
