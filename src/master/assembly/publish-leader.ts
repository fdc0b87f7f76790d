/** Between a master and ZooKeeper: what it knows of its leader is published there. */
import type { LeaderViews } from "../../api/leader-views.ts";
import { systemClock } from "../../async/clock.ts";
import { systemRandom } from "../../async/system-random.ts";
import type { ZooKeeperAccess } from "../../model/zookeeper-url.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { Address } from "../../wire/gen/mesos/v1/mesos.ts";
import { Publisher, type Standing } from "../../zookeeper/publisher.ts";

export interface Publication {
  /** Publishes there from now on, and takes this master away from where it was. */
  moveTo(url: ZooKeeperAccess): void;
  /** Takes it away. */
  stop(): Promise<void>;
}

/** `self`: the HTTP API of this master. */
export function publishLeader(first: ZooKeeperAccess, self: Address, views: LeaderViews, log: Logger): Publication {
  let standing: Standing = { clusterId: "" };
  const publishAt = (url: ZooKeeperAccess) => {
    const publisher = new Publisher({ url, self, clock: systemClock, random: systemRandom, log });
    publisher.know(standing);
    const stopping = new AbortController();
    const done = publisher.run(stopping.signal);
    return { publisher, stop: () => (stopping.abort(), done) };
  };
  let current = publishAt(first);
  let left: Promise<unknown> = Promise.resolve();
  views.follow({
    send: ({ clusterId, leading }) => {
      const { epoch, http } = views.leader ?? {};
      standing = { clusterId, leader: epoch && http && { epoch, http, isSelf: leading } };
      current.publisher.know(standing);
    },
  });
  return {
    moveTo(url) {
      left = Promise.all([left, current.stop()]);
      current = publishAt(url);
    },
    async stop() {
      await Promise.all([left, current.stop()]);
    },
  };
}
