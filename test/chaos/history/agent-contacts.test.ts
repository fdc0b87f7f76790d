import test from "ava";
import { recordingContacts } from "../../../chaos/history/agent-contacts.ts";
import { calm, type Story } from "../history-builder.ts";
import { exempt, rejected } from "../verdicts.ts";

function openStream(agentId: string, address: string = "original") {
  const contacts: string[] = [];
  let sink;
  const open = (given) => {
    sink = given;
    return { messages() {}, closed() {} };
  };
  const isClone = (each: string): boolean => each === "clone";
  const handle = recordingContacts(open, (agent, epoch) => contacts.push(`${agent} ${epoch}`), isClone)({ send() {}, close() {} });
  const receive = (session: number, $case: string, value = {}) => void handle.messages([{ session, body: { $case, value } }], 0);
  const send = (session: number, $case: string, value = {}) =>
    sink.send({ body: { $case, value } }, { session, epoch: { generation: 1, revision: session } });
  receive(0, "greeting", { agentId, address });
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

test("I22: an agent may become unreachable while its clone responds, unless the leader has admitted that clone", (t) => {
  const lostAfterResponse = (address: string, isAdmitted: boolean): Story => {
    const { contacts, receive, send } = openStream("s1", address);
    send(5, "lead");
    receive(5, "report");
    if (isAdmitted) send(5, "confirm", { agentId: "s1" });
    receive(5, "pong");
    const story = calm().after(70_000);
    for (const [agent, epoch] of contacts.map((contact) => contact.split(" "))) story.observe("agentContact", "master/m1", { agent }, { epoch });
    return story.after(10_000).cutOff("s1");
  };
  exempt(t, lostAfterResponse("clone", false), "I22");
  rejected(t, lostAfterResponse("clone", true), "I22", /s1 is unreachable/);
  rejected(t, lostAfterResponse("original", false), "I22", /s1 is unreachable/);
});
