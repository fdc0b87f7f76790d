/** Requests as existing Mesos clients send them, byte for byte where it matters (Mesos 18). */
import test from "ava";
import { RawAgent, Rig } from "../../hostile/rig.ts";
import { rawRequest, RawClient } from "./raw-client.ts";

/** Opens a subscription; its stream is read by `client`. */
function subscribe(client: RawClient, headers: string, body: string): void {
  client.send(
    `POST /api/v1/scheduler HTTP/1.1\r\nContent-Type: application/json\r\n${headers}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
  );
}

test("J1 to J10: JSON may have nulls, quoted numbers and booleans, a single value for a list, white space and unknown fields", async (t) => {
  await using rig = await Rig.start({ warmUpRounds: 0 });
  const agent = new RawAgent(rig, "a");
  agent.greet();
  await agent.confirmed();
  using client = new RawClient(rig.http);
  const info = {
    user: "root",
    name: "f",
    id: null,
    failover_timeout: "60",
    checkpoint: null,
    role: null,
    hostname: "",
    principal: null,
    webui_url: "",
    capabilities: null,
    labels: null,
  };
  subscribe(
    client,
    "Authorization: Basic Og==\r\nAccept-Encoding: gzip, deflate\r\n",
    JSON.stringify({ framework_id: null, type: "SUBSCRIBE", subscribe: { framework_info: info } }, null, 4),
  );
  const text = await client.until('"OFFERS"');
  t.regex(text, /\r\nContent-Type: application\/json\r\n/);
  const [, stream] = /Mesos-Stream-Id: (\S+)/.exec(text)!;
  const [, framework] = /"framework_id":\{"value":"([^"]+)"/.exec(text)!;
  const [, offer] = /"offers":\[\{"id":\{"value":"([^"]+)"/.exec(await client.until(/"offers":\[\{"id":\{"value":"[^"]+"/))!;
  const call = async (body: object): Promise<string> => {
    const sent = JSON.stringify({ framework_id: { value: framework }, ...body }, null, 2);
    const response = await rawRequest(
      rig.http,
      "POST /api/v1/scheduler",
      `content-type: application/json\r\nMESOS-STREAM-ID: ${stream}\r\nContent-Length: ${sent.length}\r\n`,
      sent,
    );
    return response.split("\r\n")[0]!;
  };
  const accepted = "HTTP/1.1 202 Accepted";
  t.is(await call({ type: "SUPPRESS", suppress: null, accept: null }), accepted);
  t.is(await call({ type: "REVIVE", revive: { roles: "*" } }), accepted);
  t.is(
    await call({ type: "DECLINE", decline: { offer_ids: { value: offer }, filters: { refuse_seconds: "0" } }, Filters: {}, slave_id: 1 }),
    accepted,
  );
  t.is(await call({ type: "RECONCILE", reconcile: { tasks: [] } }), accepted);
  t.is(await call({ type: "REVIVE", revive: { roles: 1 } }), "HTTP/1.1 400 Bad Request");
});

test("J6, J8 the Accept header selects the response format", async (t) => {
  await using rig = await Rig.start({ warmUpRounds: 0 });
  const body = JSON.stringify({ type: "SUBSCRIBE", subscribe: { framework_info: { user: "root", name: "f" } } });
  for (const [accept, type] of [
    ["", "json"],
    ["Accept: */*\r\n", "json"],
    ["Accept: application/x-protobuf, application/json;q=0.1\r\n", "json"],
    ["Accept: application/x-protobuf, application/x-protobuf\r\n", "x-protobuf"],
    ["Accept: application/json;q=0, application/*\r\n", "x-protobuf"],
    // The last line of a repeated header counts.
    ["Accept: application/json\r\nAccept: application/x-protobuf\r\n", "x-protobuf"],
    ["Accept: application/x-protobuf\r\naccept: application/json\r\n", "json"],
  ]) {
    using client = new RawClient(rig.http);
    subscribe(client, accept!, body);
    t.true((await client.until("\r\n\r\n")).includes(`\r\nContent-Type: application/${type}\r\n`), accept);
  }
  const refused = async (headers: string): Promise<string> =>
    (await rawRequest(rig.http, "POST /api/v1/scheduler", `${headers}Content-Length: ${body.length}\r\n`, body)).split(" ")[1]!;
  t.is(await refused("Content-Type: application/json\r\nAccept: text/html\r\n"), "406");
  t.is(await refused("Content-Type: text/plain\r\n"), "415");
  t.is(await refused(""), "400");
  t.is(await refused("Content-Type: application/json\r\nMesos-Stream-Id: x\r\n"), "400");
});
