import test from "ava";
import { jobCommandText, wordsText } from "../../../src/core/model/command-text.ts";
import { HIDDEN } from "../../../src/util/base/redaction.ts";

test("arguments keep their bounds, and hidden ones become one placeholder", (t) => {
  t.is(wordsText(["sh", "-c", "echo a; echo b", ""]), "sh -c 'echo a; echo b' ''");
  t.is(wordsText(["sh", HIDDEN, HIDDEN]), `sh ${HIDDEN}`);
});

test("a job's command has the arguments that its program gets", (t) => {
  const job = { command: "/bin/echo", shell: false, arguments: ["echo", "a b"] };
  t.is(jobCommandText(job), "/bin/echo 'a b'");
  t.is(jobCommandText({ ...job, container: { type: "DOCKER" } }), "/bin/echo echo 'a b'");
  t.is(jobCommandText({ ...job, shell: true }), "/bin/echo");
});
