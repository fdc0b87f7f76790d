/** How the command line reads the health of workloads. */
import { once } from "node:events";
import { createServer } from "node:http";
import test from "ava";
import { statusText } from "../../src/cli/services/views.ts";
import { workloadEvents } from "../../src/cli/workload-events.ts";
import { noteReasons } from "../../src/cli/workload-health.ts";
import { MesarchError } from "../../src/util/base/errors.ts";

const released = (path: string) => [404, { code: "not_found", message: `there is no endpoint ${path}` }];

/** The cluster has a services framework, and no cron. */
async function clientOf(t, respond) {
  const server = createServer((request, response) => {
    const [status, body] = respond(request.url);
    response.writeHead(status, { connection: "close" }).end(JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close());
  const findFramework = async (name: string) => {
    if (name === "cron") throw new MesarchError("not_found", "no such framework");
    return { url: `http://127.0.0.1:${server.address().port}`, isConnected: true };
  };
  return { operator: { findFramework }, config: { timeout: 60_000 }, io: { env: {} }, note: () => {} };
}

test("a service without a health state is shown with its status", (t) => {
  const counts = { ready: 1, updated: 1 };
  const view = { id: "/web", status: "degraded", owner: { principal: "" }, app: { instances: 2 }, counts, waiting: [], versions: [], instances: [] };
  t.regex(statusText(view), /^\/web: degraded, 1\/2 ready\n/);
  noteReasons({ config: { output: "table" }, note: t.fail }, [{ name: "/web" }]);
});

test("following the events continues after an error of the framework", async (t) => {
  const workload = { name: "/web", health: { state: "down", reason: "a health check fails" } };
  let requests = 0;
  const client = await clientOf(t, (path) => (++requests === 1 ? released(path) : [200, { counts: {}, workloads: [workload] }]));
  const { value } = await workloadEvents(client, true, new AbortController().signal).next();
  t.like(value, { type: "service", ...workload });
});
