import test from "ava";
import * as fc from "fast-check";
import { readPattern } from "../../../../src/core/model/patterns/pattern.ts";
import { runs } from "../../../support/property-runs.ts";

function matches(pattern: string, text: string): boolean | string {
  const read = readPattern(pattern);
  return read.ok ? read.value.matches(text) : read.error;
}

for (const [pattern, matching, other] of [
  ["", [""], ["a"]],
  ["rack-[0-9]+", ["rack-1", "rack-42"], ["rack-", "rack-4a", "a rack-4", ""]],
  ["(eu|us)-(?:west|east)-\\d{1,2}", ["eu-west-1", "us-east-12"], ["eu-west-123", "ap-west-1"]],
  ["a{2}b{1,}c{0,1}", ["aab", "aabbc"], ["ab", "aac", "aabcc"]],
  ["(a*)*|b+?", ["", "aaa", "bb"], ["ab"]],
  [".*", ["", "a b"], ["a\nb"]],
  ["(?s).", ["\n", "\u{1f600}"], ["ab"]],
  ["(?i)web-é[^x]", ["WEB-Éy"], ["web-éX"]],
  ["a(?i:b)c", ["aBc"], ["aBC"]],
  ["(?m)^a$\\n^b$", ["a\nb"], ["a b"]],
  ["^a$|a$b", ["a"], ["ab", "a\n"]],
  ["\\bx\\b.*\\By", ["x ay"], ["xy", "x y"]],
  ["[]a-]+[^]a]", ["]-a-", "--"], ["-]"]],
  ["[[:alpha:]_[:^space:]]\\pL\\P{Lu}\\p{Greek}", ["aBcλ"], ["aBCλ", "aBcd"]],
  ["\\x41\\x{e9}\\101\\.\\_\\t", ["AéA._\t"], ["AéA-_\t"]],
  ["\\Qa.b*\\E+", ["a.b*", "a.b**"], ["axb*"]],
  ["(?P<zone>a)(?<rack>b){,2}", ["ab{,2}"], ["ab"]],
] as const) {
  test(`a pattern matches as in RE2: ${JSON.stringify(pattern)}`, (t) => {
    for (const text of matching) t.true(matches(pattern, text), text);
    for (const text of other) t.false(matches(pattern, text), text);
  });
}

for (const [pattern, error] of [
  ["[a-d", "a ']' is missing"],
  ["(a", "a ')' is missing"],
  ["a)", "there is a ')' without '('"],
  ["*a", "there is nothing to repeat"],
  ["a**", "'*' cannot be repeated itself"],
  ["a{3,1}", "the repetition '{3,1}' is not possible"],
  ["a{1001}", "the repetition '{1001}' is not possible"],
  ["[c-a]", "a range of characters ends before it begins"],
  ["(?=a)", "a group cannot begin with '(?='"],
  ["(a)\\1", "'\\1' has no meaning"],
  ["\\q", "'\\q' has no meaning"],
  ["\\p{Nonsense}", "there is no class '\\p{Nonsense}'"],
  ["[[:nonsense:]]", "there is no class '[:nonsense:]'"],
  ["(a+){500}", "it is too complex"],
  ["(((){1000}){1000}){1000}", "it is too complex"],
  [`[${"ab".repeat(1000)}]`, "it is too complex"],
  ["a|".repeat(3000), "it is too complex"],
  ["(".repeat(300), "there are more than 200 levels of nested groups"],
] as const) {
  test(`an invalid or oversized pattern is rejected: ${JSON.stringify(pattern.slice(0, 30))}`, (t) => {
    t.is(matches(pattern, ""), error);
  });
}

test("13.4 matching is fast for every pattern and every string", (t) => {
  // Each of these would take a backtracking engine years.
  t.false(matches("(a*)*b", "a".repeat(256)));
  t.true(matches("(?:a?){200}a{200}", "a".repeat(200)));
  t.false(matches("a*", "a".repeat(257)), "a string above the length limit never matches");
});

/** Patterns that have the same meaning in RE2 and JavaScript. */
const { shared } = fc.letrec<{ shared: string }>((tie) => ({
  shared: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom("a", "b", "-", ".", "[ab]", "[^a]", "\\d", "\\w", "\\bb", "^a", "b$", "1", ""),
    fc.tuple(tie("shared"), tie("shared")).map((parts) => parts.join("")),
    fc.tuple(tie("shared"), tie("shared")).map((parts) => `(?:${parts.join("|")})`),
    fc.tuple(tie("shared"), fc.constantFrom("*", "+", "?", "{2}", "{0,2}", "{1,}")).map(([part, sign]) => `(${part})${sign}`),
  ),
}));

test("matching agrees with JavaScript's RegExp on the syntax that both share", async (t) => {
  const texts = fc.stringMatching(/^[ab1\n-]{0,6}$/);
  const same = fc.property(shared, texts, (pattern, text) => matches(pattern, text) === new RegExp(`^(?:${pattern})$`).test(text));
  await t.notThrowsAsync(fc.assert(same, runs(2_000)));
});
