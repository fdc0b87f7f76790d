/** Streams leader changes, so that the SDK discovers a new leader as quickly over HTTP as over gRPC. */
import type { LeaderViews } from "../../master/leader-views.ts";
import { httpText } from "../../../core/model/network/host-port.ts";
import { LeaderView } from "../../../wire/gen/mesarch/v1/cluster.ts";
import { encodeRecord } from "../../../wire/recordio.ts";
import type { Exchange } from "../exchange.ts";
import { PROTOBUF_TYPE } from "../media-types.ts";

export function watchLeader(exchange: Exchange, { views }: { readonly views: LeaderViews }): void {
  views.admit(exchange.caller);
  exchange.claimStream();
  // A slow reader needs no handling: it receives the current view when it reconnects.
  const stream = exchange.records({ "Content-Type": PROTOBUF_TYPE }, () => {});
  const stop = views.watch({ send: (view) => stream.send(encodeRecord(LeaderView.encode(overHttp(view, views)).finish())) });
  exchange.onEnd(stop);
}

/** Converts the view to HTTP addresses, and omits masters that do not serve HTTP. */
function overHttp(view: LeaderView, { leader }: LeaderViews): LeaderView {
  const masters = view.masters.flatMap(({ name, httpAddress }) => (httpAddress === undefined ? [] : [{ name, address: httpAddress }]));
  return { ...view, masters, leaderAddress: leader?.http === undefined ? "" : httpText(leader.http) };
}
