/** `mesarch host remove-ingress` releases the holds of its ingress, or prints the command that does. */
import test from "ava";
import { forgetOrAdvise, releaseHolds } from "../../../src/cli/host/ingress-holds.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";

async function notesAfter(codes: MesarchError["code"][]): Promise<string> {
  const notes: string[] = [];
  const forget = async (): Promise<void> => {
    if (codes.length > 0) throw new MesarchError(codes.shift(), "no");
  };
  await forgetOrAdvise(
    "192.0.2.1",
    forget,
    (line) => void notes.push(line),
    async () => {},
  );
  return notes.join("\n");
}

test("it waits until the ingress is out of contact, and prints the command if it cannot release the holds", async (t) => {
  t.regex(await notesAfter(Array(16).fill("conflict")), /^waiting .*\n.* are released$/);
  t.is(await notesAfter(["not_found"]), "");
  for (const codes of [["refused"], ["unavailable"], Array(99).fill("conflict")])
    t.regex(await notesAfter(codes), /mesarch service forget-ingress 192\.0\.2\.1$/);
});

test("a user who is not logged in gets the command, with the address that the ingress advertised", async (t) => {
  const notes: string[] = [];
  await releaseHolds({ setting: async () => "192.0.2.7", note: (line) => notes.push(line) }, {});
  t.regex(notes.join(), /not logged in.*\n.*mesarch service forget-ingress 192\.0\.2\.7$/);
});
