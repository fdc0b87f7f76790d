/**
 * No regular expression in the source backtracks polynomially (13.7). For each one, the test derives strings that it matches,
 * repeats every short section of them, and appends a character that makes the match fail late.
 */
import test from "ava";
import * as ts from "typescript/ast";
import { filesIn, read } from "../../scripts/check/source.ts";
import { parse } from "../../scripts/check/tidy.ts";
import { type Random, seededRandom } from "../../src/util/base/random.ts";
import { superlinearCost } from "../support/growth.ts";

/** Short inputs come first, because a cubic expression would never finish on a long one. */
const LENGTHS = [300, 3_000];
const SAMPLES = 3;
/** Elements of an expression that are repeated together. */
const MAX_SECTION = 14;
/** A character class is represented by one of these. */
const ALPHABET = 'a0A/ :.-_@="\\\n\0,()é'.split("");
const ENDINGS = ["", "\n!", "/"];
const TOKEN = /\(\?<?[=!]|\(\?<\w+>|\(\?:|\[(?:\\.|[^\]\\])*\]|\\[pP]\{\w+\}|\\x..|\\u....|\\.|[*+?]\??|\{\d+,?\d*\}\??|./gs;

/** Returns the parts of a random string that the expression is likely to match. Quantifiers count as one repetition. */
function sampleOf(expression: RegExp, random: Random): string[] {
  const tokens = expression.source.match(TOKEN) ?? [];
  const pick = <T>(choices: readonly T[]): T | undefined => choices[Math.floor(random.uniform() * choices.length)];
  const character = (token: string): string => {
    const single = new RegExp(`^${token}$`, expression.flags.replace(/[gmy]/g, ""));
    return pick([...ALPHABET, token.at(-1)!, token[1] ?? ""].filter((each) => single.test(each))) ?? "";
  };
  const group = (): string[] => {
    const branches: string[][] = [[]];
    for (let token = tokens.shift(); token !== undefined && token !== ")"; token = tokens.shift()) {
      if (token === "|") branches.push([]);
      else if (/^\(\?<?[=!]/.test(token)) group();
      else if (token.startsWith("(")) branches.at(-1)!.push(...group());
      else if (!/^[*+?{^$]/.test(token)) branches.at(-1)!.push(character(token));
    }
    return pick(branches)!;
  };
  return group();
}

/** Describes an input on which the expression takes more than linear time, if the search finds one. */
function slowInputOf(expression: RegExp): string | undefined {
  const random = seededRandom(1);
  const inputs = new Map<string, (length: number) => string>();
  for (let i = 0; i < SAMPLES; i += 1) {
    const parts = sampleOf(expression, random);
    for (let start = 0; start < parts.length; start += 1) {
      for (let end = start + 1; end <= Math.min(parts.length, start + MAX_SECTION); end += 1) {
        const [prefix, section] = [parts.slice(0, start).join(""), parts.slice(start, end).join("")];
        if (section === "") continue;
        for (const ending of ENDINGS) {
          inputs.set(JSON.stringify({ prefix, section, ending }), (length) => prefix + section.repeat(length / section.length) + ending);
        }
      }
    }
  }
  const matching = (text: string) => (): unknown => text.replace(expression, "");
  for (const length of LENGTHS) {
    for (const [description, input] of inputs) {
      // A cheap first pass: most inputs take microseconds.
      const match = matching(input(length));
      const started = performance.now();
      match();
      if (performance.now() - started < 0.4) continue;
      const cost = superlinearCost(8 * length, (size) => matching(input(size)));
      if (cost !== undefined) return `${description}: ${cost}`;
    }
  }
  return undefined;
}

/** The regular expression literals of a file that contain an unbounded repetition. */
function expressionsIn(file: string): RegExp[] {
  const found: RegExp[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isRegularExpressionLiteral(node) && /[*+]|,\}/.test(node.text)) {
      const end = node.text.lastIndexOf("/");
      found.push(new RegExp(node.text.slice(1, end), node.text.slice(end + 1)));
    }
    node.forEachChild(visit);
  };
  visit(parse(file, read(file)));
  return found;
}

test("the search finds expressions that backtrack, and passes linear ones", (t) => {
  for (const slow of [/\s+$/, /\/+$/, /x*y/, /^.*a.*b/, /^(\d+\.?\d*)$/, /^(.*?)((?:\/containers\/[^/]+)+)$/]) t.truthy(slowInputOf(slow), `${slow}`);
  for (const linear of [/^\s+/, /^[^/]*\//, /(?<!\/)\/+$/]) t.is(slowInputOf(linear), undefined, `${linear}`);
});

/** These read only the arguments and the configuration of their own process, or the mount table of the host. */
const TRUSTED_INPUT = ["src/cli/commands/config.ts", "src/cli/secret-arguments.ts", "src/cli/config/file.ts", "src/util/files/remove-tree.ts"];

test("13.7 every regular expression in the source takes linear time", (t) => {
  const files = filesIn("src").filter((file) => !file.startsWith("src/wire/gen/") && !TRUSTED_INPUT.includes(file));
  const expressions = files.flatMap((file) => expressionsIn(file).map((expression) => ({ file, expression })));
  t.true(expressions.length > 50);
  const slow = expressions.flatMap(({ file, expression }) => {
    const input = slowInputOf(expression);
    return input === undefined ? [] : [`${file}: ${expression} on ${input}`];
  });
  t.deepEqual(slow, []);
});
