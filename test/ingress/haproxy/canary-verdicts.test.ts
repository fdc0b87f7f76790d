/** The verdicts on bad and good versions, from the counts of a real HAProxy. */
import ava from "ava";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { openRelease } from "./canary-rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);

const status = (code) => (_, response) => response.writeHead(code).end();
const ok = status(200);
const slow = (ms) => (_, __, hold) => hold(ms);
const onPage =
  (page, handle) =>
  (request, ...rest) =>
    (request.url === page ? handle : ok)(request, ...rest);
const grpcStatus = (code) => (request) => request.stream.respond({ "content-type": "application/grpc", "grpc-status": code }, { endStream: true });
const withHints = (handle) => (request, response, hold) =>
  response.writeEarlyHints({ link: "</a>; rel=preload" }, () => handle(request, response, hold));

const PAGES = ["/", "/", "/cart", "/order", "/socket"];
const UNANSWERED = /undecided: it leaves clearly more requests without a response/;
const ROLLED_BACK = /rolled back: the canary failed/;
/** HAProxy 3 counts a repeated request as failed, and so does 2.6 after a reset. */
const DROPPED = new RegExp(`${UNANSWERED.source}|${ROLLED_BACK.source}|undecided: it fails more often`);

const BAD = {
  "answers with 500": { next: status(500), outcome: ROLLED_BACK },
  "resets its connections": { next: ({ socket }) => socket.resetAndDestroy(), outcome: ROLLED_BACK },
  "drops the connections of one page": { next: onPage("/cart", ({ socket }) => socket.destroy()), paths: PAGES, outcome: DROPPED },
  "hangs on one page": { next: onPage("/cart", slow(Infinity)), paths: PAGES, outcome: UNANSWERED },
  "hangs on writes": { next: onPage("/order", slow(Infinity)), paths: PAGES, outcome: UNANSWERED },
  "hangs after early hints": {
    old: withHints(ok),
    next: withHints(onPage("/cart", slow(Infinity))),
    paths: ["/", "/", "/cart"],
    outcome: UNANSWERED,
  },
  "answers with 404": { next: status(404), outcome: /undecided: nearly all of its responses have a 4xx status/ },
  "redirects everything": { next: status(302), outcome: /undecided: nearly all of its responses are redirects/ },
  "may fail gRPC calls in trailers": { old: grpcStatus(0), next: grpcStatus(5), isGrpc: true, outcome: /undecided: .* gRPC errors in trailers/ },
  "fails gRPC calls with INTERNAL": { old: grpcStatus(0), next: grpcStatus(13), isGrpc: true, outcome: ROLLED_BACK },
  "hangs on one gRPC method": { next: onPage("/cart", slow(Infinity)), paths: ["/", "/", "/cart"], isGrpc: true, outcome: UNANSWERED },
};

const GOOD = {
  "is plain": {},
  "is as slow as the old one": { old: slow(1_500) },
  "has long polls": { old: onPage("/cart", slow(12_000)), paths: PAGES, warmUpMs: 15_000 },
  "has WebSockets": { paths: ["/", "/socket", "/socket"], warmUpMs: 5_000 },
  "loses its host": { old: slow(500), losesHost: true },
  "answers with 404 like the old one": { old: status(404) },
};

/** By rate: the time in which a canary gets its 100 requests, and is observed for long enough. */
const DECIDED_AFTER_MS = { 1: 300_000, 200: 25_000 };

async function release(t, rate, { old = ok, next = old, paths, isGrpc, warmUpMs = 0, losesHost }) {
  const { world, pass, loseCanary } = await openRelease(t, { versions: { old, new: next }, rate, paths, isGrpc });
  await pass(warmUpMs);
  world.release("new");
  if (losesHost) {
    await pass(60_000, () => world.service().canary.requests.canary.requests > 0);
    await loseCanary();
  }
  await pass(DECIDED_AFTER_MS[rate], () => world.service().canary === undefined);
  // The review follows a report within a second.
  world.pass(1_250);
  return world;
}

for (const rate of [1, 200]) {
  for (const [title, scene] of Object.entries(BAD)) {
    test(`30.2: at ${rate} requests a second, a version that ${title} is not promoted`, async (t) => {
      const world = await release(t, rate, scene);
      const { canary, rollout } = world.service();
      t.regex(canary?.message ?? `rolled back: ${rollout?.failure?.message}`, scene.outcome);
      t.is(world.most.new, 1);
    });
  }

  for (const [title, scene] of Object.entries(GOOD)) {
    test(`30.2: at ${rate} requests a second, a version that ${title} is promoted`, async (t) => {
      const world = await release(t, rate, scene);
      const promotion = world.messages.find((message) => message.includes("was promoted")) ?? JSON.stringify(world.service().canary);
      t.regex(promotion, /^the canary was promoted after 10 s/);
    });
  }
}
