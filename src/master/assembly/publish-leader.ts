/** Publishes a master's view of the current leader to ZooKeeper. */
import type { LeaderViews } from "../../api/master/leader-views.ts";
import { systemClock } from "../../util/async/clock.ts";
import { systemRandom } from "../../util/async/system-random.ts";
import type { ZooKeeperAccess } from "../../core/model/zookeeper-url.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { Warning } from "../../wire/gen/mesarch/v1/overview.ts";
import type { Address } from "../../wire/gen/mesos/v1/mesos.ts";
import { Publisher, type PublisherView } from "../zookeeper/publisher.ts";

export interface Publication {
  /** Publishes at `url` from now on, and removes this master from the previous location. */
  moveTo(url: ZooKeeperAccess): void;
  /** Describes why this master stays out of the path, if another cluster uses it. */
  conflict(): Warning | undefined;
  /** Removes this master from ZooKeeper. */
  stop(): Promise<void>;
}

/** `self` is the address of this master's HTTP API. */
export function publishLeader(first: ZooKeeperAccess, self: Address, views: LeaderViews, log: Logger): Publication {
  let leaderStatus: PublisherView = { clusterId: "" };
  const publishAt = (url: ZooKeeperAccess) => {
    const publisher = new Publisher({ url, self, clock: systemClock, random: systemRandom, log });
    publisher.update(leaderStatus);
    const stopping = new AbortController();
    const done = publisher.run(stopping.signal);
    return { publisher, stop: () => (stopping.abort(), done) };
  };
  let current = publishAt(first);
  let previousStopped: Promise<unknown> = Promise.resolve();
  views.follow({
    send: ({ clusterId, leading }) => {
      const { epoch, http } = views.leader ?? {};
      leaderStatus = { clusterId, leader: epoch && http && { epoch, http, isSelf: leading } };
      current.publisher.update(leaderStatus);
    },
  });
  return {
    moveTo(url) {
      previousStopped = Promise.all([previousStopped, current.stop()]);
      current = publishAt(url);
    },
    conflict: () => current.publisher.conflict,
    async stop() {
      await Promise.all([previousStopped, current.stop()]);
    },
  };
}
