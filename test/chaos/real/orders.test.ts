/** What the command line of real runs refuses before anything is set up. */
import test from "ava";
import { allFaults } from "../../../chaos/real/nemesis/catalogue.ts";
import { commandOf, parseOrder, type RunOrder } from "../../../chaos/real/orders.ts";

test("what cannot be meant is refused, with what can", (t) => {
  t.throws(() => parseOrder(["--nemesis", "kill-leader,kill-laeder"]), { message: /--nemesis kill-laeder: one of kill-leader, / });
  t.throws(() => parseOrder(["--nemesis", ""]), { message: /--nemesis : one of / });
  t.throws(() => parseOrder(["--time", "1.5"]), { message: /--time 1\.5: a whole number from 1 to / });
  t.throws(() => parseOrder(["--workload", "much"]), { message: /one of mixed, services, churn/ });
  t.throws(() => parseOrder(["check"]), { message: /which history/ });
  t.throws(() => parseOrder(["check", "/nowhere/history.jsonl"]), { message: /check: there is no \/nowhere/ });
  t.throws(() => parseOrder(["run", "headlines"]), { message: /there are: frameworks, headline, herd, restore/ });
  t.throws(() => parseOrder(["--bogus"]));
});

test("the command that a report tells orders the same again", (t) => {
  for (const args of [["--nemesis", "kill-leader,cut-agent", "--time", "60"], ["run", "headline"], ["run", "herd", "--herd-agents", "7"], ["run", "restore", "--lost", "9"], []]) {
    const order = parseOrder(args) as RunOrder;
    const [, ...again] = commandOf(order).split(" -- ");
    t.deepEqual(parseOrder(again.join(" -- ").split(" ")), order);
  }
});

test("the command of a user's framework is quoted for the shell, and belongs to no scenario", (t) => {
  t.true(commandOf(parseOrder(["--framework", "run 'a b' $X"])).includes(String.raw`--framework 'run '\''a b'\'' $X'`));
  t.throws(() => parseOrder(["run", "headline", "--framework", "x"]), { message: /--framework cannot be used with "run"/ });
  t.throws(() => parseOrder(["--framework", "python3", "main.py"]), { message: /Put its command in quotes/ });
});

test("the user's framework is killed only by a fault that is named", (t) => {
  t.like(parseOrder(["--framework", "x", "--nemesis", "kill-user-framework,kill-leader"]), { nemesis: ["kill-user-framework", "kill-leader"] });
  t.throws(() => parseOrder(["--nemesis", "kill-user-framework"]), { message: "--nemesis kill-user-framework needs --framework" });
  t.false(allFaults(8_000).some(({ name }) => name === "kill-user-framework"));
});

test("the options for a user's framework need one, and are repeated in the report's command", (t) => {
  const order = parseOrder(["--framework", "x", "--check", "test -e done", "--proof", "replace", "--allow-churn"]);
  t.true(commandOf(order).includes("--framework 'x' --check 'test -e done' --proof replace --allow-churn"));
  t.throws(() => parseOrder(["--proof", "none"]), { message: "--proof needs --framework" });
  t.throws(() => parseOrder(["--framework", "x", "--check", " "]), { message: /^--check: / });
});
