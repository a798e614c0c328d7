/** Decimal arithmetic for amounts of money, in which 0.1 + 0.2 is 0.3. */

/** A double represents every decimal of this many significant digits. Further digits are rounding noise. */
const significantDigits = 15;

/** Adds the numbers as the decimals that they were written as, and returns the double nearest to the sum. */
export function decimalSum(amounts: readonly number[]): number {
  if (amounts.every(Number.isInteger) || !amounts.every(Number.isFinite))
    return amounts.reduce((a, b) => a + b, 0);
  const terms = amounts.map((amount) => {
    const places = Number.isInteger(amount) ? undefined : significantDigits - 1;
    const [mantissa = '', exponent = ''] = amount.toExponential(places).split('e');
    const [whole = '', fraction = ''] = mantissa.split('.');
    return { digits: whole + fraction, exponent: Number(exponent) - fraction.length };
  });
  const lowest = terms.reduce((least, { exponent }) => Math.min(least, exponent), 0);
  const sum = terms.reduce(
    (all, { digits, exponent }) => all + BigInt(digits + '0'.repeat(exponent - lowest)),
    0n,
  );
  return Number(`${sum}e${lowest}`);
}
