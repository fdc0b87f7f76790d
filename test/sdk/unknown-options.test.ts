/** The SDK warns about options that it does not have, and refuses nothing for that. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import test from "ava";

/** Runs the code in a process of its own, because warnings are remembered for a process. Returns their messages. */
async function warningsOf(code) {
  const program = `import * as sdk from ${JSON.stringify(import.meta.resolve("../../src/sdk/index.ts"))};\n${code}`;
  const { stderr } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program]);
  return [...stderr.matchAll(/\[MESARCH_UNKNOWN_OPTION\] MesarchWarning: (.*)/g)].map(([, message]) => message);
}

test("an unknown option is named once, with the option that was probably meant, and the number of warnings is bounded", async (t) => {
  const warnings = await warningsOf(`
    const signal = AbortSignal.abort();
    for (const round of [1, 2]) sdk.commandTask({ command: "true", image: "tool:1", memory: 512, cpu: 2, kill_grace_seconds: 1 });
    sdk.commandTask({ container: { imgae: "tool:1" }, healthCheck: { port: 80, interval: 5 }, env: { ANY_NAME: "1" }, labels: { any: "1" } });
    sdk.executorTask({ data: "x", executor: { id: "e", command: "true", enviroment: {} } });
    await sdk.connectScheduler({ masters: "", signal, failoverTimeoutSeconds: 1, framework: { name: "f", failoverTimeout: 604800 } }).catch(() => {});
    new sdk.TaskTracker().kill("web", { constructor: 1 });
    new sdk.TaskTracker().add({ key: "web", resources: [], build: () => ({}), agent: "a" });
    await new sdk.MemoryStore().list({ prefx: "a" });
    for (let index = 0; index < 1000; index++) new sdk.MemoryStore({ ["key" + index]: 1 });`);
  t.deepEqual(warnings.slice(0, 12), [
    'commandTask has no option "image". Did you mean "container.image"?',
    'commandTask has no option "memory". Did you mean "mem"?',
    'commandTask has no option "cpu". Did you mean "cpus"?',
    'commandTask has no option "kill_grace_seconds". Did you mean "killGraceMs"?',
    'commandTask has no option "container.imgae". Did you mean "container.image"?',
    'commandTask has no option "healthCheck.interval". Did you mean "healthCheck.intervalMs"?',
    'executorTask has no option "executor.enviroment". Did you mean "executor.env"?',
    'connectScheduler has no option "failoverTimeoutSeconds". Did you mean "framework.failoverTimeoutSeconds"?',
    'connectScheduler has no option "framework.failoverTimeout". Did you mean "framework.failoverTimeoutSeconds"?',
    'TaskTracker.kill has no option "constructor". Its options are graceMs.',
    'TaskTracker.add has no option "agent". Did you mean "agentId"?',
    'MemoryStore.list has no option "prefx". Did you mean "prefix"?',
  ]);
  t.is(warnings.length, 200);
});

test("a function that passes its options on to another one causes no warning of that one", async (t) => {
  const warnings = await warningsOf(`
    const signal = AbortSignal.abort();
    const connection = { call: async () => {}, agentOfOffer: () => "a" };
    const session = new sdk.SchedulerSession(connection);
    const offer = { id: { value: "o" }, resources: [], allocationInfo: { role: "db" } };
    await session.destroyVolume(offer, "v", { operationId: "x", refuseSeconds: 1, timeoutMs: 1 });
    await session.launch(offer, [], { refuse: 1 });
    await session.launchOnNewVolume(offer, {}, { id: "v", size: 1, sharde: true });
    await session.launchOnVolume(offer, {}, [{ id: "v", readonly: true }]);
    sdk.taskGroup({ tasks: [sdk.commandTask({})], executor: { id: "e", cpus: 1 } });
    const operator = Object.create(sdk.OperatorClient.prototype);
    operator.connection = { query: async () => signal.throwIfAborted() };
    await operator.signalTask("web", "HUP", { group: true }).catch(() => {});`);
  t.deepEqual(warnings, [
    'SchedulerSession.launch has no option "refuse". Did you mean "refuseSeconds"?',
    'SchedulerSession.launchOnNewVolume has no option "sharde". Did you mean "shared"?',
    'SchedulerSession.launchOnVolume has no option "readonly". Did you mean "readOnly"?',
  ]);
});
