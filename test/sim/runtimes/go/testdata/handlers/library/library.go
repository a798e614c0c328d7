// Package library recovers in the ways of web frameworks, parsers and loggers.
package library

import "fmt"

// Intercept stands for a framework's recovery middleware, or a gRPC interceptor.
func Intercept(handler func()) (cause any) {
	defer func() { cause = recover() }()
	handler()
	return nil
}

// Parse returns 0 for a short input.
func Parse(input []byte) byte {
	defer func() { recover() }()
	return at(input, 3)
}

func at(input []byte, index int) byte { return input[index] }

// Describe returns an empty string for a nil pointer.
func Describe(value fmt.Stringer) string {
	defer func() { recover() }()
	return value.String()
}
