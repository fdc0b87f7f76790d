/** Reports on a master's stream of views which CA issued the client's certificate, and renews it on request (1.10). */
import type { RenewableIdentity } from "../../core/interfaces/identities.ts";
import type { LeaderView, WatchRequest } from "../../wire/gen/mesarch/v1/cluster.ts";
import type { StreamHandlers } from "./transport.ts";

/** Returns the function that ends the stream. */
type OpenWatch = (request: WatchRequest, handlers: StreamHandlers<LeaderView>) => () => void;

/**
 * A client can send only the request that opens this stream, so the stream is replaced after a renewal. `handlers` do not notice that.
 * `grpcAddress` is preferred to the address that the master gives, which may not be reachable from here.
 */
export function renewingWatch(
  open: OpenWatch,
  handlers: StreamHandlers<LeaderView>,
  identity: RenewableIdentity | undefined,
  grpcAddress?: string,
): () => void {
  if (identity === undefined) return open({}, handlers);
  let cancel: () => void;
  const start = (): void => {
    const held = identity.held();
    let isOpen = true;
    const replaceIfRenewed = (): void => {
      if (!isOpen || identity.held() === held) return;
      cancel();
      start();
    };
    const onItem = (view: LeaderView): void => {
      if (!isOpen) return;
      const { renewAt } = view;
      if (renewAt !== undefined && held !== undefined) void identity.renewOnRequest(held, grpcAddress ?? renewAt).then(replaceIfRenewed);
      handlers.onItem(view);
    };
    const cancelStream = open(
      { held },
      {
        onItem,
        onEnd: (ending) => {
          if (!isOpen) return;
          isOpen = false;
          handlers.onEnd(ending);
        },
      },
    );
    cancel = () => {
      isOpen = false;
      cancelStream();
    };
  };
  start();
  return () => cancel();
}
