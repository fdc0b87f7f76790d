import type { ClusterAuthority } from "../../security/cluster-authority.ts";
import type { Revocations } from "../../core/model/access/revocations.ts";
import type { ServerSecurity, TlsMaterial } from "../../core/interfaces/server-security.ts";
import type { BrowserSessions } from "../../core/interfaces/browser-sessions.ts";
import type { EndedSessions } from "../../wire/gen/mesarch/v1/credentials.ts";
import type { RevocationSigner } from "../../core/interfaces/revocations.ts";
import type { TaskSeal } from "../../core/interfaces/task-seal.ts";

/** How a master authenticates itself and its callers. The command line builds it from the options. */
export interface MasterSecurity extends Disposable {
  readonly server: ServerSecurity;
  /** The certificate that it presents to other masters. Undefined if connections do not use TLS. */
  readonly material: (() => TlsMaterial | undefined) | undefined;
  readonly isRequired: boolean;
  /** Undefined if the master issues neither certificates nor tokens. */
  readonly authority: ClusterAuthority | undefined;
  /** Encrypts the secrets of tasks in the registry. Without it they are stored in plain text. */
  readonly seal?: TaskSeal;
  readonly revocationSigner?: RevocationSigner;
  /** Sets the source of revocations for authentication. Undefined if the daemon accepts neither certificates nor cluster tokens. */
  readonly useRevocations?: (current: () => Revocations | undefined) => void;
  readonly sessions?: BrowserSessions;
  /** Sets the source of the sessions that were logged out. */
  readonly useEndedSessions?: (current: () => EndedSessions | undefined) => void;
  /** Returns warnings about the master's certificates, for operators. */
  readonly doubts?: () => readonly string[];
}
