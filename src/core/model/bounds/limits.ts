/** Shared bounds, each with its reason (D13, rule 13.4). The other bounds are beside their use. Sizes in bytes, times in ms. */
export const limits = Object.freeze({
  /** By default etcd takes 128 operations in a transaction; one is the head row. */
  batchRows: 127,
  /** Used if etcd accepts it (3.19). A standby applies a batch in one step, at up to 30 µs a row, and no step may take 20 ms. */
  largeBatchRows: 383,
  /** The recommended `--max-txn-ops`. It leaves room for later versions, because changing it means restarting etcd. */
  etcdTransactionOps: 1_024,
  /** etcd refuses requests above 1.5 MiB; leave room for the envelope. */
  batchBytes: 1024 * 1024,
  /** One TaskInfo, so that a row always fits a batch. */
  taskInfoBytes: 1024 * 1024 - 64 * 1024,
  /** Secrets in one environment, or in the volumes of one container: more would keep the leader busy for long when their row is stored (13.16). */
  secrets: 256,
  /** Fields and list entries of a task, a task group, a FrameworkInfo, a status or a launched container. Each is processed in one step. */
  infoElements: 100_000,
  /** Characters of an id that a call only refers to. No valid one comes close. */
  nameLength: 4_096,
  /** Characters of any other name that is looked up. V8 hashes a longer string by its length alone, so many would take quadratic time. */
  hashedLength: 16_383,
  /** Characters of the message in a status that a master makes: it may quote the task, once for each task of a group. */
  statusMessageLength: 4_096,
  /** Principals that trusted frameworks act for, and the row of each: 80 MiB at most, and about 2 MiB in practice. */
  owners: 10_000,
  ownerBytes: 8 * 1024,
  /** Permission checks in one request of a trusted framework. They are made in one step. */
  permissionChecks: 256,
  /** A FrameworkInfo or AgentInfo. */
  infoBytes: 256 * 1024,
  /** Inputs waiting for a machine; of a master, calls and agents' words each. Beyond it streams are read later (3.18). */
  mailboxInputs: 10_000,
  /** The same in bytes as they came: decoded they take about ten times as much. */
  mailboxBytes: 16 * 1024 * 1024,
  /** Bytes waiting for one peer; beyond it the peer has `streamPatienceMs` to take some, or the stream is closed. */
  streamQueueBytes: 8 * 1024 * 1024,
  streamPatienceMs: 10_000,
  /** Bytes waiting for one peer beyond which its stream is closed at once. */
  streamQueueMaxBytes: 256 * 1024 * 1024,
  /** Calls a standby holds until a leader appears (10.6). */
  heldCalls: 1_000,
  heldCallsBytes: 16 * 1024 * 1024,
  heldCallMs: 2_000,
  /** Calls that wait because their principal makes more than it may: with them their number is bounded, too, where none is given. */
  throttledBytes: 16 * 1024 * 1024,
  /** One call, by gRPC or as the body of a request: room for an ACCEPT with many large tasks, and for what tasks and executors return. */
  callBytes: 64 * 1024 * 1024,
  /** One gRPC message in either direction: what a call says, with all that is added to it on its way. */
  messageBytes: 65 * 1024 * 1024,
  /** The list in an operator's answer: below `messageBytes` by more than its last row and the rest of the answer. */
  answerBytes: 12 * 1024 * 1024,
  /** Parts of a long answer that one of those who share it may be behind the first: some 16,000 rows. */
  answerLag: 64,
  /** For so long the others wait for who is that far behind: a client may be busy for a moment. */
  answerPatienceMs: 3_000,
  /** Parts of it that are made before anybody takes them. */
  answerAhead: 4,
  /** Between two of them, for whoever takes them: as long as a part keeps the leader busy. */
  answerPauseMs: 10,
  /** An answer that many ask for is not begun more often, unless the last one is over. */
  sameAnswerMs: 1_000,
  /** Events that wait for a subscriber of Mesos' operator API as long as it gets its snapshot. */
  heldEvents: 100_000,
  /** Calls, or an agent's words, in one gRPC message. */
  messageItems: 4_096,
  /** Tags, lengths and numbers in one call: more than most ACCEPTs of `acceptItems` tasks have. */
  callWords: 512 * 1024,
  /** The same in a RECONCILE, which goes on to nobody: `callItems` tasks with their agents. */
  reconcileWords: 1_100_000,
  /** The same in one gRPC message: a bound on the time to decode it, about 100 ms. Room for any task that was a call's. */
  messageWords: 1024 * 1024,
  /** Operations of one ACCEPT and the tasks in them: each is answered by itself. */
  acceptItems: 10_000,
  /** Updates of an executor's task that its agent knows again, when they come twice. */
  heardUpdates: 32,
  /** Tasks that start together: their rows are written together, with that of their executor. */
  tasksPerGroup: 100,
  /** Entries of any other list in a scheduler's call: each is handled by itself, and nobody has more tasks to ask about. */
  callItems: 100_000,
  /** Offers of one ACCEPT: they are of one agent, and taken together. */
  acceptOffers: 1_000,
  /** Roles of one framework, and its capabilities: every pass over the agents looks at each role by itself. */
  rolesPerFramework: 1_000,
  /** Distinct roles of one framework including their ancestors: each is a node in the allocator's tree. */
  roleNodesPerFramework: 10_000,
  /** A regular expression of a framework: its characters, the comparisons that each character of a text may take, and such a text. */
  patternText: 4_096,
  patternSize: 1_000,
  matchedText: 256,
  /** All offer constraints of a framework: what a character may take in all of them, and one for each. */
  constraintsSize: 10_000,
  /** Characters of all their patterns, which are parsed in one step. */
  constraintsText: 100_000,
  /** Of `offer_filters`, for one role. */
  minimumQuantities: 64,
  /** Ranges and set items in one list of resources: they are sorted in the step that reads them. */
  resourceValues: 16_384,
  /** An agent's list of what it holds, with all that is needed to adopt it (9.3), in parts; and such lists of all agents. */
  reportBytes: 256 * 1024 * 1024,
  allReportsBytes: 1024 * 1024 * 1024,
  /** What a task in such a list, and each element of a message, takes in memory at least, however few its bytes. */
  heldTaskBytes: 512,
  wordBytes: 64,
  /** Tasks in one part of such a list; of those with their TaskInfo and FrameworkInfo one fits `messageWords` for sure. */
  heldPerPart: 1_000,
  heldInfosPerPart: 1,
  /** In an agent's report of failed disks (8.17): the disks, the characters of a path, and the failing tasks. */
  failedDisks: 64,
  failedDiskPathLength: 1_024,
  failingTasks: 256,
  /** In an agent's report of leftover tasks (8.20): earlier agents, and for each the tasks that are named and the ranges of ports. */
  leftoverAgents: 8,
  leftoverExamples: 5,
  leftoverPortRanges: 1_000,
  /** One offer operation, by `operationBytes`: room for a few hundred resources. */
  operationBytes: 64 * 1024,
  /** An agent's reservations and volumes. They are part of its row, which each operation rewrites. */
  reservationsBytes: 128 * 1024,
  /** Operations that one agent has not finished. They are sent together in each new session. */
  pendingOperations: 1_000,
  pendingOperationsBytes: 1024 * 1024,
  /** Operations of one framework or operator that are pending or not acknowledged. */
  openOperations: 10_000,
  openOperationsBytes: 16 * 1024 * 1024,
  /** Its other operations that are kept, so that a repeated request is recognized. */
  closedOperations: 1_000,
  /** Finished operations that an agent remembers, for a registry that is restored from a backup. */
  recentOperations: 250,
  recentOperationsBytes: 256 * 1024,
  liveTasksPerFramework: 100_000,
  /** Rings: a slot is overwritten, so the registry does not grow with what is finished. */
  historyPerFramework: 1_000,
  leaderHistory: 1_000,
  /** Removed frameworks that are kept to look at, with their tasks (Mesos: max_completed_frameworks). */
  removedFrameworks: 50,
  /** Updates of one task that wait for an acknowledgement of the one before them: more than any framework is behind that listens. */
  waitingUpdates: 1_000,
  waitingUpdatesBytes: 4 * 1024 * 1024,
  /** Ended tasks that an agent shows, and what may be in them. */
  endedTasks: 1_000,
  endedTasksBytes: 16 * 1024 * 1024,
  /** Rows of removed frameworks of foreign id form, and of gone agents. */
  tombstones: 100_000,
  /** Rows of frameworks and agents that were never here: room for a whole cluster at once, and then so much a second (13.14). */
  newFrameworksBytes: 64 * 1024 * 1024,
  newFrameworksBytesPerSecond: 64 * 1024,
  newAgentsBytes: 256 * 1024 * 1024,
  newAgentsBytesPerSecond: 256 * 1024,
  /** Rows of frameworks that are away and have no task, beyond which no new one is taken; unreachable agents without a task. */
  idleFrameworksBytes: 32 * 1024 * 1024,
  idleAgents: 1_000,
  /** Launches said to an agent before it has taken those before: half of `streamQueueBytes`. */
  deliveryBytes: 4 * 1024 * 1024,
  /** Connection attempts to hosts that a master makes at one time. Each takes a file descriptor, and a place in heartbeats (5.8). */
  hostProbes: 256,
  /** Outstanding offers of one framework, and how many of them operators are shown with it: it is one message. */
  offersPerFramework: 10_000,
  offersShown: 1_000,
  /** Subscribers of the operator's event stream. */
  operatorStreams: 1_000,
  /**
   * Connections to a master or agent. Authenticated agents can use 13/16 of them (13.17), which must exceed the largest cluster.
   * Of the files that the process may open, connections take at most these shares.
   */
  connections: 80_000,
  connectionsShare: 0.75,
  httpConnectionsShare: 0.15,
  /** Headers of a request over HTTP, and how long they and its body may take. */
  requestHeadersBytes: 64 * 1024,
  requestHeadersMs: 30_000,
  requestBodyMs: 60_000,
  /** How often peers that do not answer are looked for: with it, and 15 s between heartbeats, one is found within about 30 s. */
  silentPeersMs: 5_000,
  /** Bodies of requests that are being received, of all connections. */
  requestBodiesBytes: 256 * 1024 * 1024,
  /** Requests of one connection that wait to be answered. */
  requestsPerConnection: 100,
  /** Requests that a standby passes on to the leader at once, if it does. */
  relays: 1_000,
  /** Answers without end, to one principal. */
  streamsPerPrincipal: 10_000,
  /** Containers that run on an agent because callers of its API launched them there (13.17), and those that have ended and are still known. */
  launchedContainers: 1_000,
  endedContainers: 1_000,
  /** Readers of an agent's logs; the one that reads longest makes room, and asks again from where it was. */
  logReaders: 1_000,
});
