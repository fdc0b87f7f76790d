import test from "ava";
import { replyRules } from "../../../src/agent/daemon-ports/reply-rules.ts";

const TENANTS = "1879048192-2146435071";
const dns = { daemon: "services", protocol: "udp", port: 8053, uid: 990 };
const http = { daemon: "ingress", protocol: "tcp", port: 80, uid: 991 };
const usersIn = (rules: string[]) => rules.slice(1).map((rule) => /--uid-owner (\S+)/.exec(rule)[1]);

test("rules block tenants and the users of tasks, but neither root nor the daemon", (t) => {
  t.deepEqual(usersIn(replyRules([dns], new Set([65_534, 0, 990, 0x7000_0001, 1_000]), false)), [TENANTS, "1000", "65534"]);
});

test("rules block only tenants on a privileged port, or if the daemon's user is unknown", (t) => {
  t.deepEqual(usersIn(replyRules([http, { ...dns, uid: undefined }], new Set([65_534]), false)), [TENANTS, TENANTS]);
});

test("the rule for one address exists only in its family", (t) => {
  const ports = [{ ...dns, address: "10.0.0.1" }];
  t.deepEqual(replyRules(ports, new Set(), false), [
    "OUTPUT -j MESARCH-DAEMONS-OUT",
    `MESARCH-DAEMONS-OUT -s 10.0.0.1/32 -p udp -m udp --sport 8053 -m owner --uid-owner ${TENANTS} -j DROP`,
  ]);
  t.deepEqual(replyRules(ports, new Set(), true), []);
});
