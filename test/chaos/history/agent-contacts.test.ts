import test from "ava";
import { recordingContacts } from "../../../chaos/history/agent-contacts.ts";

function openStream(agentId: string) {
  const contacts: string[] = [];
  let sink;
  const open = (given) => {
    sink = given;
    return { messages() {}, closed() {} };
  };
  const handle = recordingContacts(open, (agent, epoch) => contacts.push(`${agent} ${epoch}`))({ send() {}, close() {} });
  const receive = (session: number, $case: string, value = {}) => void handle.messages([{ session, body: { $case, value } }], 0);
  const send = (session: number, $case: string, value = {}) =>
    sink.send({ body: { $case, value } }, { session, epoch: { generation: 1, revision: session } });
  receive(0, "greeting", { agentId });
  return { contacts, receive, send, close: () => sink.close("") };
}

test("pongs and the first report of the current session are contacts", (t) => {
  const { contacts, receive, send, close } = openStream("s1");
  receive(5, "pong");
  send(5, "lead");
  for (const kind of ["report", "report", "update", "pong"]) receive(5, kind);
  send(6, "lead");
  receive(5, "pong");
  receive(6, "report");
  close();
  receive(6, "pong");
  t.deepEqual(contacts, ["s1 1-5", "s1 1-5", "s1 1-6"]);
});

test("a new agent has contacts once the leader has given it an id", (t) => {
  const { contacts, receive, send } = openStream("");
  send(5, "lead");
  receive(5, "report");
  send(5, "confirm", { agentId: "s2" });
  receive(5, "pong");
  t.deepEqual(contacts, ["s2 1-5"]);
});
