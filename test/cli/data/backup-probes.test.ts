/** Tests the result of `--detach` while a repository is searched for earlier backups. */
import test from "ava";
import { awaitProbes } from "../../../src/cli/data/backup-probes.ts";
import { MesarchError } from "../../../src/sdk/index.ts";
import { startApi } from "../../frameworks/services/api/in-process.ts";

/** The framework responds with each of these states of the probe in turn, and then repeats the last one. */
function follow(states: unknown[], waitMs: number = 60_000): Promise<void> {
  const call = async () => {
    const probe = states.length > 1 ? states.shift() : states[0];
    if (probe instanceof Error) throw probe;
    return { body: { volumeBackups: [{ index: 0 }, { index: 1, probe, problem: `the search has ${probe}` }] } };
  };
  return awaitProbes({ call }, { probed: ["/db"] }, { waitMs, signal: new AbortController().signal, note: () => {} });
}

test("21.16 a detached change succeeds only when its new instances are known to have no backups", async (t) => {
  await t.notThrowsAsync(follow(["pending", undefined]));
  await t.throwsAsync(follow([new MesarchError("unavailable", "no leader"), "found"]), { message: /instance 1 of \/db does not start/ });
  await t.throwsAsync(follow(["pending", "failed"]), { code: "conflict" });
  await t.throwsAsync(follow(["pending"], 1), { code: "timed_out" });
});

test("21.16 the response to a change names the services that wait for a probe", async (t) => {
  const { succeed } = await startApi(t);
  await succeed("PUT /mesarch/v1/secrets/key", "secret");
  const backup = { repository: "s3:https://s3.example/bucket", secrets: { password: "key", accessKeyId: "key", secretAccessKey: "key" } };
  const db = { id: "db", cmd: "serve", durability: { backup }, container: { volumes: [{ containerPath: "data", persistent: { size: 10 } }] } };
  const probedBy = async (route: string, body?: object) => (await succeed(route, body)).probed;
  t.is(await probedBy("PUT /mesarch/v1/services?dryRun=true", db), undefined);
  for (let i = 0; i < 2; i++) t.deepEqual(await probedBy("PUT /mesarch/v1/services", db), ["/db"]);
  t.is(await probedBy("PUT /mesarch/v1/services?startEmpty=true", db), undefined);
  t.deepEqual(await probedBy("PUT /mesarch/v1/scale/db?instances=2&force=true"), ["/db"]);
});
