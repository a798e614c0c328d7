/** The places at which hooks count the changed statements of a Go file. */
import { expect, it } from 'vitest';
import { changedPlaces, withHooks } from '../../../../sim/runtimes/go/statements.ts';

/** Each line is written as it must be after every place has got the hook `@`. */
const hooked = `package p

import "fmt"

const limit = 3

type pair struct {
	a int
}

func short() int {@;  return limit }

func long(
	a int,
) interface{} {@; 
	@; text := \`{
raw()
\` // }
	@; list := []pair{
		{a: 1},
		{
			a: 2},
	}
	@; outer:
	for range list {
		@; switch {
		case
			a > 1,
			a < 0:@; 
			@; continue outer
		default:@; 
		}
	}
	@; if a == 1 {
		@; a++
	} else if a == '{' {@; 
		@; defer func() {
			@; fmt.Println(a,
				text)
		}()
	}
	@; return a +
		1
}
`;
const source = hooked.replaceAll('@; ', '');
const lineOf = (text: string, within = source): number =>
  within.split('\n').findIndex((line) => line.includes(text)) + 1;

it('puts a hook before each statement, and into the body of each function, branch and case', () => {
  const places = changedPlaces('', source);
  expect(withHooks(source, places, () => '@')).toBe(hooked);
  const declarations = places.filter(({ offset }) => offset === undefined);
  expect(declarations.map(({ line }) => line)).toEqual([lineOf('const'), lineOf('type')]);
});

it.each<[what: string, now: string, before: string, statements: string[]]>([
  ['a statement', 'a++', 'a--', ['a++']],
  ['a later line of a statement', '\ttext)', '\tlist)', ['fmt.Println']],
  ['an element of a literal', '{a: 1}', '{a: 7}', ['list :=']],
  ['a raw string', 'raw()', 'cooked()', ['text :=']],
  ['the condition of a branch', "a == '{'", 'a == 2', ['else if']],
  ['a signature', '\ta int,', '\ta uint,', ['func long']],
  ['a deleted statement', '\tif a == 1', '\tif a < 0 {\n\t\treturn 0\n\t}\n\tif a == 1', ['if a == 1']],
  ['a deleted last statement', 'a++\n', 'a++\n\t\ta *= 2\n', ['a++']],
  ['a deleted function', 'func long', 'func gone() {\n\tshort()\n}\n\nfunc long', []],
  ['a comment', '// }', '// another\n\n', []],
  ['white space', 'a == 1 {\n', 'a==1  {\r\n', []],
  ['an import', '"fmt"', '(\n\t"fmt"\n\t"os"\n)', []],
])('finds the change of %s', (_, now, before, statements) => {
  const base = source.replace(now, before);
  expect(base).not.toBe(source);
  // Another change before it must not move it.
  for (const each of [base, base.replace('package p', 'package q')])
    expect(changedPlaces(each, source).map(({ line }) => line)).toEqual(
      statements.map((text) => lineOf(text)),
    );
});
