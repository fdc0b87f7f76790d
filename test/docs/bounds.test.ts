/** The figures in docs/protocol/bounds.md are those of the shared limits. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { limits } from "../../src/core/model/bounds/limits.ts";
import { pools } from "../../src/core/model/bounds/pools.ts";
import { MAX_KEY_LENGTH, MAX_MAP_ENTRIES } from "../../src/wire/json/map-bounds.ts";

const page = readFileSync(join(import.meta.dirname, "../../docs/protocol/bounds.md"), "utf8").replaceAll(/\s+/g, " ");

const count = (value: number): string => value.toLocaleString("en-US");
const binary = (value: number): string => (value < 2 ** 20 ? `${value / 2 ** 10} Ki` : `${value / 2 ** 20} Mi`);
const size = (bytes: number): string => `${binary(bytes)}B`;
const seconds = (ms: number): string => `${ms / 1_000} s`;
const percent = (share: number): string => `${Math.round(share * 100)} %`;

/** For each rule, the passages that state a shared limit. */
const PASSAGES = {
  "13.4": [
    `| a batch | ${limits.batchRows} rows, or ${limits.largeBatchRows} if etcd accepts them; ${size(limits.batchBytes)} |`,
    `| a TaskInfo | below ${size(Math.ceil(limits.taskInfoBytes / 2 ** 20) * 2 ** 20)} |`,
    `| ${count(limits.infoElements)} fields and list entries |`,
    `| a map in a call | ${count(MAX_MAP_ENTRIES)} entries, keys of ${count(MAX_KEY_LENGTH)} characters |`,
    `| a map key in a message from an agent | ${count(MAX_KEY_LENGTH)} characters |`,
    `call refers to | ${count(limits.nameLength)} characters |`,
    `an id from an agent | ${count(limits.hashedLength)} characters |`,
    `| roles of a framework | ${count(limits.rolesPerFramework)}, and ${count(limits.roleNodesPerFramework)} with their ancestors |`,
    `offer constraints | ${count(limits.constraintsText)} characters together |`,
    `made by a master | ${count(limits.statusMessageLength)} characters |`,
    `| inputs waiting for a machine | ${count(limits.mailboxInputs)} |`,
    `waiting, at a master | ${count(limits.mailboxInputs)} and ${size(limits.mailboxBytes)} each |`,
    `| operator queries | ${count(limits.mailboxInputs)} |`,
    `| ${size(limits.streamQueueBytes)} if nothing could be sent for ${seconds(limits.streamPatienceMs)}, ${size(limits.streamQueueMaxBytes)} in any case |`,
    `| ${count(limits.messageItems)} items, ${binary(limits.messageWords)} elements; a scheduler's call ${binary(limits.callWords)} of these |`,
    `| ${size(limits.requestHeadersBytes)} of headers in ${seconds(limits.requestHeadersMs)}, ${size(limits.callBytes)} of body in ${seconds(limits.requestBodyMs)} |`,
    `| idle connections over HTTP | ${percent(limits.httpConnectionsShare)} of`,
    `| rows in an answer to an operator | ${size(limits.answerBytes)} |`,
    `| live tasks of a framework | ${count(limits.liveTasksPerFramework)} |`,
    `At most ${count(limits.waitingUpdates)} updates, or ${size(limits.waitingUpdatesBytes)}, are queued`,
  ],
  "13.12": [
    `plus ${limits.wordBytes} bytes for each decoded element`,
    `operator API may have ${size(pools.operatorCallBytes)}, and a \`/teardown\` form ${size(pools.smallRequestBytes)}`,
    `${size(limits.messageBytes)} on scheduler and agent streams, ${size(pools.operatorCallBytes)} for Mesos' operator API`,
    `${size(pools.smallRequestBytes)} otherwise`,
  ],
  "13.14": [`take more than ${size(limits.idleFrameworksBytes)}`, `Up to ${count(limits.idleAgents)} unreachable agents`],
  "13.17": [
    `| ${size(pools.requestMemory.largeBytes)}, and ${size(pools.requestMemory.smallBytes)} for requests up to ${size(pools.requestMemory.smallLeaseBytes)} |`,
    `if ${count(pools.requestMemory.waitersPerConsumer)} streams of a principal wait`,
    `without TLS | ${percent(limits.connectionsShare)} or ${percent(limits.httpConnectionsShare)} of`,
    `| ${pools.tokenChecks}; ${count(pools.waitingTokens)}; at most ${pools.tokenChecksPerConsumer} and ${count(pools.waitingTokensPerConsumer)} for`,
    `| ${count(pools.grpcCalls)}; ${count(limits.connections)}; at most ${count(limits.streamsPerPrincipal)} for a principal |`,
    `until a leader appears | ${count(limits.heldCalls)} and ${size(limits.heldCallsBytes)} |`,
    `its \`capacity\`, and ${size(limits.throttledBytes)};`,
    `| requests that a standby relays | ${count(limits.relays)} |`,
    `relay-to-agents) | ${pools.taskRelays} |`,
    `queries in the leader's inbox | ${count(limits.mailboxInputs)} |`,
    `being prepared | ${pools.listQueries}, at most ${pools.listQueriesPerConsumer} for`,
    `about the whole cluster | ${count(limits.mailboxInputs)}, at most ${pools.longAnswersPerConsumer} for`,
    `each of the two APIs | ${count(limits.operatorStreams)} |`,
    `| readers of logs | ${count(limits.logReaders)} |`,
    `through an agent's API | ${count(limits.launchedContainers)};`,
    `an agent's mailbox | ${count(limits.mailboxInputs)}, at most ${count(pools.executorCallsPerConsumer)} for`,
    `of the last ${count(limits.endedContainers)} containers`,
  ],
};

test("the page on bounds states the shared limits as the code has them", (t) => {
  const rules = new Map(page.split('<a id="').map((text) => [text.split('"')[0], text]));
  const missing = Object.entries(PASSAGES).flatMap(([rule, passages]) => passages.filter((passage) => !rules.get(rule).includes(passage)));
  t.deepEqual(missing, [], "docs/protocol/bounds.md must have these passages");
});
