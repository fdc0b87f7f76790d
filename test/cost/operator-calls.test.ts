/** The calls of operators, and the metadata of gRPC calls, cost masters and agents linear time (13.7). */
import { Metadata } from "@grpc/grpc-js";
import test from "ava";
import { acceptOrigin, originOf } from "../../src/api/call-traces.ts";
import { agentCallError } from "../../src/core/validation/agent-call.ts";
import { operatorCallError } from "../../src/core/validation/operator-call.ts";
import { MAX_REQUEST_BYTES, publicKeyIn } from "../../src/security/certificates.ts";
import { grantText, readGrant } from "../../src/core/model/access/caller.ts";
import { containerIdOf } from "../../src/core/model/containers/container-ids.ts";
import { limits } from "../../src/core/model/bounds/limits.ts";
import { OperatorRequest } from "../../src/wire/gen/mesarch/v1/operator.ts";
import { Call as AgentCall, Call_Type as AgentCallType } from "../../src/wire/gen/mesos/v1/agent/agent.ts";
import { Call as MasterCall, Call_Type as MasterCallType } from "../../src/wire/gen/mesos/v1/master/master.ts";
import { decodeJson, encodeJson } from "../../src/wire/json/index.ts";
import { superlinearCost, TEXT_UNITS } from "../support/growth.ts";
import { MasterRig } from "./master-rig.ts";
import { variantsOf } from "./message-variants.ts";

const SIZES = { text: 64_000, list: 8_000 };
/** The bound on a request to a master's own operator service. */
const REQUEST_BYTES = 16 * 1024;
const caller = { principal: "" };

function weigh(rig: MasterRig, call: MasterCall): void {
  if (operatorCallError(call) === undefined) rig.run({ kind: "mesosOrder", token: 1, caller, call });
}

const weights = (count: number, role: string = "r"): MasterCall => ({
  type: MasterCallType.UPDATE_WEIGHTS,
  updateWeights: { weightInfos: Array.from({ length: count }, (_, i) => ({ role: `${role}${i}`, weight: 2 })) },
});

test("13.7 UPDATE_WEIGHTS takes linear time in the number, length and depth of its roles", (t) => {
  const rig = new MasterRig();
  weigh(rig, weights(limits.rolesPerFramework));
  t.is(rig.scenario.tables.weights.size, limits.rolesPerFramework);
  t.true(rig.stepsMs.length > 1);
  t.regex(operatorCallError(weights(limits.rolesPerFramework + 1))!, /at most 1000 are allowed/);
  const costOf = (size: number, make: (size: number) => MasterCall): string | undefined =>
    superlinearCost(size, (each) => weigh.bind(undefined, new MasterRig(), make(each)), 25);
  t.is(costOf(limits.rolesPerFramework, weights), undefined);
  for (const size of [240, SIZES.text]) {
    for (const unit of ["aa", "a/"])
      t.is(
        costOf(size, (length) => weights(50, unit.repeat(length / 2))),
        undefined,
        `${size} ${unit}`,
      );
  }
});

const requests: Readonly<Record<string, (text: string) => Parameters<typeof OperatorRequest.fromPartial>[0]["call"]>> = {
  listAgents: (after) => ({ $case: "listAgents", value: { after } }),
  listFrameworks: (after) => ({ $case: "listFrameworks", value: { after } }),
  "listTasks of a framework": (frameworkId) => ({ $case: "listTasks", value: { frameworkId } }),
  "listTasks of an agent": (agentId) => ({ $case: "listTasks", value: { agentId } }),
  getTask: (id) => ({ $case: "getTask", value: { id } }),
  killTask: (id) => ({ $case: "killTask", value: { id } }),
  explainOffers: (frameworkId) => ({ $case: "explainOffers", value: { frameworkId } }),
  teardownFramework: (frameworkId) => ({ $case: "teardownFramework", value: { frameworkId } }),
  markAgentGone: (agentId) => ({ $case: "markAgentGone", value: { agentId } }),
  setWeight: (role) => ({ $case: "setWeight", value: { role, weight: 2 } }),
};

test("13.7 the ids and filters of operator requests take linear time", (t) => {
  const { scenario } = new MasterRig();
  for (const [name, make] of Object.entries(requests)) {
    for (const unit of TEXT_UNITS) {
      const asking = (size: number): (() => string[]) => {
        const request = OperatorRequest.fromPartial({ call: make(`${unit.repeat(size / unit.length)}!`) });
        return () => scenario.machine.step({ kind: "operator", token: 1, caller, request }, scenario.now).messages.map(({ kind }) => kind);
      };
      t.regex(asking(REQUEST_BYTES)().join(), /operatorReply|operatorRefusal/, name);
      t.is(superlinearCost(SIZES.text, asking), undefined, `${name} ${JSON.stringify(unit)}`);
    }
  }
});

const nestedLaunch = (name: string): AgentCall =>
  AgentCall.fromPartial({
    type: AgentCallType.LAUNCH_NESTED_CONTAINER,
    launchNestedContainer: { containerId: containerIdOf(name), command: { value: "true", environment: { variables: [{ name: "A", value: "b" }] } } },
  });

const agentCalls: Readonly<Record<string, AgentCall>> = {
  launch_nested_container: nestedLaunch("a.b"),
  prune_images: AgentCall.fromPartial({
    type: AgentCallType.PRUNE_IMAGES,
    pruneImages: { excludedImages: [{ type: 2, docker: { name: "alpine" } }] },
  }),
};

for (const [part, example] of Object.entries(agentCalls)) {
  test(`13.7 each field of ${part} is decoded and validated in linear time`, (t) => {
    t.is(agentCallError(example), undefined);
    // The fields of a ContainerInfo are grown with those of a task.
    const variants = variantsOf(AgentCall.$type, (path) => !`${path}.`.startsWith(`${part}.`) || path === `${part}.container`);
    t.true(variants.length > 0);
    for (const { path, kind, grow } of variants) {
      const cost = superlinearCost(
        SIZES[kind],
        (size) => {
          const json = encodeJson(AgentCall, grow(example, size, "/a"));
          return () => agentCallError(decodeJson(AgentCall, json));
        },
        25,
      );
      t.is(cost, undefined, `${kind} ${path}`);
    }
  });
}

test("13.7 the depth of a container id is bounded", (t) => {
  t.is(agentCallError(nestedLaunch(`a${".a".repeat(31)}`)), undefined);
  t.regex(agentCallError(nestedLaunch(`a${".a".repeat(32)}`))!, /more than 32 levels of nested containers/);
});

test("13.7 the roles of a requested token are read and written in linear time", (t) => {
  const rewriting = (count: number): (() => string) => {
    const text = `mesarch:framework/f?${Array.from({ length: count }, (_, i) => `role=r${i}`).join("&")}`;
    return () => grantText(readGrant(text)!);
  };
  t.is(rewriting(2)(), "mesarch:framework/f?role=r0&role=r1");
  t.is(superlinearCost(SIZES.list, rewriting), undefined);
});

test("13.7 a malformed certificate request is refused in linear time", (t) => {
  const element = (type: number, content: Buffer): Buffer => Buffer.concat([Buffer.of(type, 0x82, content.length >> 8, content.length), content]);
  const contents: Readonly<Record<string, (size: number) => Buffer>> = {
    "many elements": (size) => Buffer.alloc(size, Buffer.of(5, 0)),
    "a long integer": (size) => element(2, Buffer.alloc(size, 1)),
    "a long object identifier": (size) => element(6, Buffer.alloc(size, 1)),
    "a long arc of an object identifier": (size) => element(6, Buffer.alloc(size, 0x81).fill(1, size - 1)),
    "deep nesting": (size) => Array.from({ length: size / 4 }).reduce<Buffer>((inner) => element(0x30, inner), Buffer.of()),
  };
  for (const [name, content] of Object.entries(contents)) {
    const cost = superlinearCost(
      MAX_REQUEST_BYTES - 32,
      (size) => {
        const request = element(0x30, content(size));
        return () => t.throws(() => publicKeyIn(request));
      },
      25,
    );
    t.is(cost, undefined, name);
  }
  t.throws(() => publicKeyIn(Buffer.alloc(MAX_REQUEST_BYTES + 1)), { message: /larger than 4096 bytes/ });
});

test("13.7 gRPC metadata and the trace context of a call take linear time", (t) => {
  const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
  const read = (headers: Record<string, string>): unknown => {
    const metadata = Metadata.fromHttp2Headers({ traceparent, ...headers });
    return acceptOrigin(originOf((name) => metadata.get(name)[0]?.toString()));
  };
  t.deepEqual(read({ baggage: "a=b" }), { traceparent, traceBaggage: { tracestate: "", baggage: "a=b" } });
  for (const name of ["traceparent", "tracestate", "baggage", "authorization", "other-bin"]) {
    for (const unit of [...TEXT_UNITS, "a=b,"]) {
      // The first size is the longest baggage that is kept.
      for (const length of [8_192, SIZES.text]) {
        const cost = superlinearCost(length, (size) => read.bind(undefined, { [name]: unit.repeat(size / unit.length) }), 25);
        t.is(cost, undefined, `${name} ${JSON.stringify(unit)}`);
      }
    }
  }
  const manyEntries = (count: number): Record<string, string> => Object.fromEntries(Array.from({ length: count }, (_, i) => [`key${i}`, "a"]));
  t.is(
    superlinearCost(SIZES.list, (count) => read.bind(undefined, manyEntries(count)), 25),
    undefined,
  );
});
