// Package helper imports the tested package, so Go compiles it again for the tests.
package helper

import "example.com/suites/usual"

const Greeting = usual.Greeting
