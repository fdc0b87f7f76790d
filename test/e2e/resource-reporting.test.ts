/** Reservations, quota and maintenance over the Mesos endpoints, as they appear in the audit log, the metrics and the events. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { eventually } from "../support/time/eventually.ts";
import { ownCluster } from "./own-cluster.ts";

test("changes are audited and measured, and invalid input names its field and changes nothing", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-audit-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const [httpPorts, auditLog] = [await freePorts(1), join(directory, "audit")];
  const cluster = await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 }, httpPorts, masterFlags: [`--audit-log=${auditLog}`] });
  const url = `http://127.0.0.1:${httpPorts[0]}`;
  const { id } = (await cluster.operator.agents())[0]!;
  const machines = [{ hostname: cluster.agents[0]!.name }];
  // `curl -d` sends this type with every body, and does not encode it.
  const post = async (path: string, body: string | object): Promise<string> => {
    const type = path === "/api/v1" ? "application/json" : "application/x-www-form-urlencoded";
    const text = typeof body === "string" ? body : JSON.stringify(body);
    const response = await fetch(url + path, { method: "POST", headers: { "Content-Type": type }, body: text });
    return `${response.status} ${await response.text()}`.trim();
  };
  const form = (name: string, resource: object): string => `slaveId=${id}&${name}=${JSON.stringify([resource], null, 2)}`;
  const metric = (name: string, state: string): Promise<unknown> =>
    eventually(`${name} ${state}`, async () =>
      new RegExp(`^${name}\\{.*state="${state}".*\\} 1$`, "m").test(await (await fetch(`${url}/metrics`)).text()),
    );
  const disk = (value: number, role = "eng/db"): object => ({
    name: "disk",
    type: "SCALAR",
    scalar: { value },
    reservations: [{ type: "DYNAMIC", role }],
  });
  const volume = (path: string): object => ({ ...disk(8), disk: { persistence: { id: "v" }, volume: { mode: "RW", container_path: path } } });
  const window = { machine_ids: machines, unavailability: { start: { nanoseconds: 2e18 } } };

  for (const [path, body, field] of [
    ["/master/reserve", form("resources", disk(-1)), /^400 'reserve.resources'.*negative/],
    ["/master/reserve", form("resources", disk(1, "a b")), /^400 'reserve.resources'.*role/],
    ["/master/create-volumes", form("volumes", volume("../out")), /^400 .*'disk.volume.container_path'/],
    ["/master/maintenance/schedule", { windows: [window, window] }, /^400 .*windows\[1\]/],
    ["/master/machine/down", machines, /^400 .*machines\[0\]/],
    ["/master/quota", { role: "eng", guarantee: [disk(1)] }, /^400 'guarantee'/],
  ] as const) {
    t.regex(await post(path, body), field);
  }
  t.is((await cluster.operator.operations({ finished: true })).length, 0);

  const events = cluster.cli("events", "--follow", "--snapshot");
  await events.stdout.until("the agent", (lines) => lines.some((line) => line.includes(id)));
  t.is(await post("/master/quota", { role: "eng", guarantee: [{ name: "disk", type: "SCALAR", scalar: { value: 8 } }] }), "200");
  t.is(await post("/master/reserve", form("resources", disk(8))), "202");
  t.is(await post("/master/create-volumes", form("volumes", volume("data"))), "202");
  await metric("mesarch_quota_roles", "at_limit");
  t.is(await post("/api/v1", { type: "DRAIN_AGENT", drain_agent: { agent_id: { value: id } } }), "200");
  await metric("mesarch_maintenance_drains", "drained");
  t.is(await post("/master/maintenance/schedule", { windows: [window] }), "200");
  await metric("mesarch_maintenance_machines", "scheduled");
  t.is(await post("/master/machine/down", machines), "200");
  await metric("mesarch_maintenance_machines", "down");
  await cluster.operator.cancelDrain(id);
  t.is(await post("/master/machine/up", machines), "200");

  const accepted = (isHistory = false): string[] =>
    readFileSync(auditLog, "utf8")
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line) as { what: string; code: number; action?: string })
      .flatMap(({ what, code, action }) => (code < 300 && isHistory === (action !== undefined) ? [what] : []));
  await eventually("the last audit entry", () => accepted().includes("STOP_MAINTENANCE"));
  // The agent registers again at any time after its machine is up, or after its link broke.
  const [first, ...rest] = accepted();
  t.is(first, "register agent");
  t.deepEqual(
    rest.filter((what) => what !== "register agent"),
    [
      ...["SET_QUOTA", "RESERVE_RESOURCES", "CREATE_VOLUMES", "DRAIN_AGENT"],
      ...["UPDATE_MAINTENANCE_SCHEDULE", "START_MAINTENANCE", "cancelDrain", "STOP_MAINTENANCE"],
    ],
  );
  t.deepEqual(accepted(true), [
    ...["role.quota", "host.reserve", "host.create-volume", "host.drain"],
    ...["maintenance.schedule", "host.down", "host.cancel-drain", "host.up"],
  ]);
  for (const pattern of [
    /quota +eng +guarantee disk/,
    /operation .* FINISHED +CREATE/i,
    /agent .*draining/,
    /agent .*scheduled, drained/,
    /agent .*down/,
  ]) {
    await events.stdout.until(String(pattern), (lines) => lines.some((line) => pattern.test(line)));
  }
});
