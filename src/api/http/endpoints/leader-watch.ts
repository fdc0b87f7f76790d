/** Streams leader changes, so that the SDK discovers a new leader as quickly over HTTP as over gRPC. */
import type { LeaderViews } from "../../master/leader-views.ts";
import { httpText } from "../../../core/model/network/host-port.ts";
import type { Identities } from "../../../core/interfaces/identities.ts";
import { WATCH_HEADER } from "../../../core/model/sdk-http.ts";
import { LeaderView, WatchRequest } from "../../../wire/gen/mesarch/v1/cluster.ts";
import { encodeRecord } from "../../../wire/recordio.ts";
import type { Exchange } from "../exchange.ts";
import { HttpError } from "../http-error.ts";
import { PROTOBUF_TYPE } from "../media-types.ts";

export function watchLeader(
  exchange: Exchange,
  { views, identities }: { readonly views: LeaderViews; readonly identities?: Identities | undefined },
): void {
  views.admit(exchange.caller);
  const { held } = watchRequest(exchange.header(WATCH_HEADER) ?? "");
  exchange.claimStream();
  // A slow reader needs no handling: it receives the current view when it reconnects.
  const stream = exchange.records({ "Content-Type": PROTOBUF_TYPE }, () => {});
  const send = (view: LeaderView): void => stream.send(encodeRecord(LeaderView.encode(overHttp(view, views)).finish()));
  exchange.onEnd(views.watch({ send }));
  const holder = identities?.follow(exchange.caller, exchange.peer);
  if (held !== undefined) holder?.report(held, () => send(views.withRenewalRequest()));
  exchange.onEnd(() => holder?.close());
}

function watchRequest(header: string): WatchRequest {
  try {
    return WatchRequest.decode(Buffer.from(header, "base64"));
  } catch {
    throw new HttpError(400, `The header ${WATCH_HEADER} is not a WatchRequest in base64`);
  }
}

/** Converts the view to HTTP addresses, and omits masters that do not serve HTTP. */
function overHttp(view: LeaderView, { leader }: LeaderViews): LeaderView {
  const masters = view.masters.flatMap(({ name, httpAddress }) => (httpAddress === undefined ? [] : [{ name, address: httpAddress }]));
  return { ...view, masters, leaderAddress: leader?.http === undefined ? "" : httpText(leader.http) };
}
