/**
 * A *guest* is a task that mounts the persistent volumes of another task on its agent, the *holder* (section 24). Both have the same
 * framework and owner. A guest starts only while its holder runs, and has ended before the holder's end is reported.
 */

/** The label of a guest. Its value is a `GuestInstruction` as JSON. */
export const GUEST_LABEL = "mesarch.volumes_from";

export interface GuestInstruction {
  /** The holder's task id. */
  readonly holder: string;
  readonly mounts: readonly GuestMount[];
}

export interface GuestMount {
  /** The container path of one of the holder's persistent volumes, followed by a directory in it. A missing directory is created. */
  readonly source: string;
  /** An absolute path in the guest's container. */
  readonly target: string;
  readonly isReadOnly: boolean;
}

/** Every guest with an image has this Docker parameter. An agent that does not know guests refuses it, instead of ignoring the label. */
export const GUEST_PARAMETER = { key: "mesarch-guest", value: "true" } as const;

/**
 * A label of a guest's last status, if it ended because of its holder. That is no crash. The state is TASK_DROPPED if the holder
 * was not running when the guest was to start, and usually TASK_KILLED if the holder has ended or is being killed.
 */
export const HOLDER_GONE_LABEL = "mesarch.holder_gone";
