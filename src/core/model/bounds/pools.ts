/** The sizes of the pools that callers share (13.17), where they are not plain numbers in `limits.ts`. */
import { limits } from "./limits.ts";

export const pools = Object.freeze({
  /** Requests in the memory of one server. Calls that every framework needs, such as ACKNOWLEDGE, count as small. */
  requestMemory: {
    largeBytes: limits.requestBodiesBytes,
    smallBytes: 32 * 1024 * 1024,
    smallLeaseBytes: 256 * 1024,
    waiters: limits.connections,
    // A waiting stream still buffers one flow-control window of 64 KiB.
    waitersPerConsumer: 1_000,
  },
  /** A call of Mesos' operator API to a master: the largest ones list some thousand roles or resources. */
  operatorCallBytes: 4 * 1024 * 1024,
  /** A form that names one id, or a gRPC request that names a few. */
  smallRequestBytes: 16 * 1024,
  /** The objects that a server keeps for a request, apart from its headers and body. */
  requestOverheadBytes: 2 * 1024,
  /** Open gRPC calls: a framework has two streams to a master. */
  grpcCalls: 2 * limits.connections,
  /** Pages of lists that are prepared at a time, in all and for one caller. Further queries wait. */
  listQueries: 64,
  listQueriesPerConsumer: 4,
  /** Queries that wait for a change of their answer. Ingresses share a principal, and each has one. */
  heldQueries: 2_000,
  /** Tokens that are verified at a time, and tokens that wait for that: in all and for one caller. */
  tokenChecks: 64,
  tokenChecksPerConsumer: 4,
  waitingTokens: 10_000,
  waitingTokensPerConsumer: 1_000,
  /** Different responses about the whole cluster that one caller is reading: each refers to all rows. */
  longAnswersPerConsumer: 100,
  /** Logs, files and terminals that a master relays from agents at a time, in all and for one caller. Each has two sockets. */
  taskRelays: 256,
  taskRelaysPerConsumer: 32,
  /** Calls of one framework's executors that wait in the agent's mailbox, which the masters' messages need too. */
  executorCallsPerConsumer: 2_000,
});
