import { setImmediate as nextTurn } from "node:timers/promises";
import test from "ava";
import { Provisioner } from "../../../src/agent/runs/provisioner.ts";
import {
  CommandInfo,
  ContainerInfo,
  ContainerInfo_DockerInfo_Network as DockerNetwork,
  ContainerInfo_Type as Type,
} from "../../../src/wire/gen/mesos/v1/mesos.ts";

const ANY_ADDRESS = { networkInfos: [{ name: "cluster" }] };
const NAMED_ADDRESSES = {
  "an IP address": { networkInfos: [{ name: "cluster", ipAddresses: [{ ipAddress: "10.208.1.7" }] }] },
  "a MAC address": {
    ...ANY_ADDRESS,
    type: Type.DOCKER,
    docker: { image: "web", network: DockerNetwork.USER, parameters: [{ key: "mac-address", value: "02:42:ac:11:00:07" }] },
  },
};

for (const [name, container] of Object.entries(NAMED_ADDRESSES)) {
  test(`only a container that names ${name} waits until ended runs have left their networks`, async (t) => {
    const left = Promise.withResolvers();
    const joined = [];
    const networks = {
      leave: () => left.promise,
      join: async (runId) => {
        joined.push(runId);
        return { namespace: "", networks: [{ name: "cluster", addresses: [] }] };
      },
    };
    const provisioner = new Provisioner({ isolation: new Set(), networks });
    const join = (runId, info, signal = new AbortController().signal) =>
      provisioner.joinNetworks(
        {
          spec: { runId, environment: {} },
          containerRequest: { command: CommandInfo.create(), container: ContainerInfo.create(info) },
        },
        signal,
      );
    const calls = [provisioner.freeNetworks("ended"), join("successor", container), join("other", ANY_ADDRESS)];
    await t.throwsAsync(join("cancelled", container, AbortSignal.abort(new Error("killed"))), { message: "killed" });
    await nextTurn();
    t.deepEqual(joined, ["other"]);
    left.resolve();
    await Promise.all(calls);
    t.deepEqual(joined, ["other", "successor"]);
  });
}
