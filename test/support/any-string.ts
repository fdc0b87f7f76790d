import * as fc from "fast-check";

const [SURROGATES, COUNT] = [0xd800, 0x800];
const point = (most: number): fc.Arbitrary<number> => fc.nat(most - COUNT).map((n) => (n < SURROGATES ? n : n + COUNT));

/** Generates strings from all Unicode characters. fast-check's own generator enumerates them first, which takes a second. */
export const anyString = (constraints: fc.ArrayConstraints = {}): fc.Arbitrary<string> =>
  fc.array(fc.oneof(fc.nat(0x7f), point(0xffff), point(0x10ffff)), constraints).map((points) => String.fromCodePoint(...points));
