import test from "ava";
import { runSteps } from "../scripts/release/run-steps.ts";
import { parseReleaseCheck } from "../scripts/release/steps.ts";

test("options select the steps and set their amounts", (t) => {
  const { steps } = parseReleaseCheck(["--only", "chaos,seeds", "--seeds", "3"], 7);
  t.deepEqual(
    steps.map(({ command }) => command.slice(3).join(" ")),
    ["sim -- --seeds 3 --seed-base 7", "chaos -- --time 600 --seed 7"],
  );
  t.throws(() => parseReleaseCheck(["--only", "seed"], 7), { message: /there is no step "seed"/ });
  t.throws(() => parseReleaseCheck(["--seeds", "0"], 7), { message: /positive integer/ });
});

test("a failed step fails the check, and the remaining steps still run", (t) => {
  const lines = [];
  const print = (line) => lines.push(line);
  const good = { name: "good", command: ["true"] };
  t.false(runSteps([{ name: "bad", command: ["false"] }, good], print));
  t.regex(lines.slice(-3).join("\n"), /^FAILED +bad .*\npassed +good .*\n1 of 2 steps passed$/);
  t.true(runSteps([good], print));
});
