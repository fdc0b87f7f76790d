import test from "ava";
import { calm } from "../history-builder.ts";
import { accepted, rejected, untested } from "../verdicts.ts";

const list = (story, ...parts) => story.observe("failedParts", "operator/m1", { parts });
const hung = () => calm().fault("hang-etcd-disk", "etcd/e2");
const repaired = (story) => story.over("hang-etcd-disk", "etcd/e2");
const later = (story) => story.after(20_000).observe("mark", "nemesis", { name: "later" });

test("I85: a failed disk that is listed late, only briefly, or under another name is found", (t) => {
  const ended = (story) => later(list(repaired(story.after(20_000))));
  accepted(t, ended(list(hung().after(29_000), "etcd/e2")), "I85");
  rejected(t, ended(list(hung().after(31_000), "etcd/e2")), "I85", /etcd\/e2 is not listed 30 s after hang-etcd-disk/);
  rejected(t, ended(list(list(hung().after(15_000), "etcd/e2").after(1_000))), "I85", /is not listed/);
  rejected(t, ended(list(hung().after(15_000), "etcd/e1")), "I85", /is not listed/);
  untested(t, ended(hung()), "I85");
});

test("I85: a disk that is still listed after its repair is found", (t) => {
  rejected(t, later(repaired(list(hung().after(15_000), "etcd/e2").after(20_000))), "I85", /etcd\/e2 is still listed/);
});

test("I85: an agent that is listed although its disk is only slow is found", (t) => {
  const listedDuring = (fault) => later(list(list(calm().fault(fault, "agent/a1").after(20_000), "agent/a1").after(15_000).over(fault, "agent/a1")));
  accepted(t, listedDuring("hang-agent-disk"), "I85");
  rejected(t, listedDuring("slow-agent-disk"), "I85", /agent\/a1 is listed, although its disk has not failed/);
});
