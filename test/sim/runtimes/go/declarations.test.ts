import { expect, it } from 'vitest';
import {
  declaredNames,
  withBodies,
  withoutConstraint,
  withoutDeclarations,
} from '../../../../sim/runtimes/go/declarations.ts';

const source = `package p

import (
	"errors"
	"unsafe"
)

const (
	First = iota
	Second
)

// Fail returns errors.New.
func (t *T) Fail() error {
	return errors.New(unsafe.String(nil, 0))
}

var last = 1
`;

it('removes declarations and their imports, and keeps the lines and the values of iota', () => {
  expect(declaredNames(source)).toEqual(['First', 'Second', 'T.Fail', 'last']);
  const edited = withoutDeclarations(source, new Set(['First', 'T.Fail']));
  expect(edited.replaceAll(/\s+/g, ' ')).toBe(
    'package p import ( _ "unsafe" ) const ( _ = iota Second ) var last = 1 ',
  );
  expect(edited.split('\n')).toHaveLength(source.split('\n').length);
});

it.each([
  ['//go:build linux && !wasm\n// +build linux,!wasm\n', '\n\n'],
  ['//go:build linux && go1.23\n', '//go:build go1.23\n'],
  ['//go:build linux && !go1.23\n', '\n'],
])('removes the constraint %j', (header, expected) => {
  expect(withoutConstraint(`${header}package p\n`)).toBe(`${expected}package p\n`);
});

it('gives a body only to the functions in assembly', () => {
  const others =
    '//go:linkname now runtime.nanotime\nfunc now() int64\nfunc empty() {}\nfunc one() int { return 1 }\n';
  expect(withBodies(`//go:noescape\nfunc sum(a *int) (int, error) // fast\n${others}`, (name) => name)).toBe(
    `\nfunc sum(a *int) (int, error) { sum }\n${others}`,
  );
});
