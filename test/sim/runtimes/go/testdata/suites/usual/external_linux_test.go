package usual_test

import (
	"fmt"

	"example.com/suites/helper"
)

func Example() {
	fmt.Println(helper.Greeting)
	// Output: hello
}
