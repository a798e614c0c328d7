// Package must has the helpers that all cases share.
package must

import "fmt"

// Do panics if there is an error.
func Do(err error) {
	if err != nil {
		panic(err)
	}
}

// Get returns the value, and panics if there is an error.
func Get[T any](value T, err error) T {
	Do(err)
	return value
}

// Report logs the value that has passed through the module.
func Report[T ~string | ~[]byte](value T) {
	fmt.Printf("result {\"value\":%q}\n", string(value))
}
