import test from "ava";
import { calm, type Story } from "../history-builder.ts";
import { accepted, excused, rejected } from "../verdicts.ts";

const ACTOR = "framework/services";
const FINDING = /blog.b got 10.0.0.2 while a table led there for web.a/;

const ended = (): Story => calm().joins("s2").running("web.a").finished("web.a");
const onHost = (history: Story, ...web: string[]): Story => history.observe("stableTable", "agent/h-s2", { host: "h-s2", backends: { web } });
const reused = (history: Story, task = "blog.b"): Story =>
  history.observe("addressReused", ACTOR, { task, address: "10.0.0.2", earlierTask: "web.a" });

function inIngress(history: Story, generation = 1): Story {
  return history.observe("ingressTable", ACTOR, { backends: { web: ["web.a"] }, fetchedAt: history.now, generation, ready: {}, stopping: [] });
}

/** A term of this generation of etcd begins to serve. */
function serves(history: Story, generation: number, isListed: boolean): Story {
  history.observe("frameworkTerm", ACTOR, { framework: "services", term: history.events.length, generation });
  return history.observe("ingressListed", ACTOR, { generation, isListed });
}

test("I81: another service gets an address only when no table leads there, nor is on its way", (t) => {
  accepted(t, reused(onHost(reused(onHost(ended(), "web.a"), "web.c"))), "I81");
  rejected(t, reused(onHost(ended(), "web.a")), "I81", FINDING);
  rejected(t, reused(inIngress(ended())), "I81", FINDING);
  rejected(t, onHost(reused(onHost(ended())), "web.a"), "I81", FINDING);
});

test("I81: a hold is lost only if its own agent is gone, and its host was set up again", (t) => {
  const stale = (): Story => onHost(ended(), "web.a");
  const setUp = (history: Story, agent: string): Story =>
    history.call("markGone", "operator/admin", { agent }).agent(agent, "gone").ok().observe("agentSetUp", `agent/h-${agent}`, { agent });
  excused(t, reused(setUp(stale(), "s1")), /I81: the holds were lost/);
  rejected(t, reused(stale().running("blog.b", { agent: "s2" })), "I81", FINDING);
  rejected(t, reused(setUp(stale().joins("s3"), "s3")), "I81", FINDING);
  rejected(t, setUp(reused(stale()), "s1"), "I81", FINDING);
});

test("I81: the table of a host counts until its agent is declared gone", (t) => {
  const gone = (history: Story, agent: string): Story => history.call("markGone", "operator/admin", { agent }).agent(agent, "gone").ok();
  const stale = (): Story => onHost(ended(), "web.a");
  excused(t, reused(gone(stale(), "s2")), /I81: containers still run/);
  rejected(t, reused(stale().cutOff("s2")), "I81", FINDING);
  rejected(t, reused(gone(stale(), "s1")), "I81", FINDING);
  rejected(t, gone(reused(stale()), "s2"), "I81", FINDING);
  const successor = gone(ended(), "s2").observe("agentObeys", "agent/h-s2", { agent: "s4" }, { epoch: "1-5" });
  rejected(t, reused(onHost(successor, "web.a")), "I81", FINDING);
});

test("I81: a restore excuses only the earlier table of an ingress that the restored list lacks", (t) => {
  const restored = (history: Story, isListed: boolean): Story => serves(history.restored(history.revision), 2, isListed);
  const before = (): Story => serves(calm(), 1, false).running("web.a").finished("web.a");
  excused(t, reused(restored(inIngress(before()), false)), /I81: the restored list/);
  rejected(t, reused(restored(inIngress(before()), true)), "I81", FINDING);
  rejected(t, reused(restored(onHost(before(), "web.a"), false)), "I81", FINDING);
  rejected(t, reused(inIngress(restored(before(), false), 2)), "I81", FINDING);
  rejected(t, reused(serves(restored(inIngress(before()), true), 2, false)), "I81", FINDING);
  rejected(t, reused(serves(inIngress(before()), 1, false)), "I81", FINDING);
});
