/** An ingress whose clients have opened all the connections that it allows. */
import { Agent } from "node:http";
import { connect } from "node:net";
import ava from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { eventually } from "../../support/time/eventually.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);

// With so few files, HAProxy's limit is 100 connections.
process.report.getReport = () => ({ userLimits: { open_files: { soft: 200 } } });

test("a write on an established connection is served while other clients fill the ingress", async (t) => {
  const rig = await openRig(t);
  const [port] = await freePorts(1);
  await rig.apply({ web: service(["a.test", port], await rig.instance("web")) });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.teardown(() => agent.destroy());
  t.is(await rig.get("a.test", { agent }), "web");

  const others = Array.from({ length: 120 }, (_, index) => connect(index % 2 === 0 ? port : rig.options.httpPort, LOOPBACK));
  for (const socket of others) socket.on("error", () => {}).resume();
  t.teardown(() => others.forEach((socket) => socket.destroy()));
  await eventually("the refusal of the last clients", () => others.filter(({ closed }) => closed).length >= 30);
  t.like(await rig.request("a.test", { agent, method: "POST", body: "x" }), { body: "webx", isReused: true });

  for (const socket of others) socket.destroy();
  await eventually("room for a new client", async () => (await rig.get("a.test").catch(() => {})) === "web");
});
