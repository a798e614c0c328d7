// Added to a package that has only assembly for some functions. They panic with the result of this one.

package main

import detcdsyscall "syscall"

func detcdAssembly(name string) error { return detcdsyscall.SimUnsupported("the assembly of " + name) }
