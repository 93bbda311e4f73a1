/** Every warning by its code. `npm run docs:reference` writes the tables of docs/reference/events.md from this file. */

export interface WarningKind {
  /** The manual's description, in Markdown. Links are relative to docs/reference. */
  readonly meaning: string;
  /**
   * By default, a peer's warning is printed in the summary. An `urgent` one is also printed during `murmur run`. A
   * `routine` one reports an ordinary event or the end of a problem, and only `summary.json` lists it.
   */
  readonly level?: 'urgent' | 'routine';
  /** Whether each message names another problem. By default, a summary keeps only the first message of a code. */
  readonly listsProblems?: true;
}

/** The codes of `run-warning` events, which concern a run as a whole. */
export const RUN_WARNINGS = {
  SETTINGS_IGNORED: {
    meaning:
      "One of a scenario's own fields has no effect, such as a `simulation` setting with real peers. The message names it.",
    listsProblems: true,
  },
  FAULTS_SKIPPED: { meaning: 'The run ended before some of its simulated faults were due.' },
  JOIN_FAILED: { meaning: 'A peer was started by a simulated `start` fault, but found no other peer.' },
  TARGET_EASY: { meaning: 'A constant prediction meets or nearly meets the target.' },
  EXCHANGE_UNSTABLE: {
    meaning:
      "The pinned plan's settings can make the swarm's final score far worse than the score of one peer training alone.",
  },
} as const satisfies Record<string, WarningKind>;

/** The codes of a peer's `warning` events. */
export const PEER_WARNINGS = {
  KEY_DIFFERS: {
    meaning:
      'The peer at one of several addresses has [another key](../concepts/security.md). The others are still tried.',
  },
  BACKEND_FALLBACK: { meaning: 'A backend failed its trial step, so the next backend is used.', level: 'urgent' },
  PEERS_MISSING: {
    meaning: 'Training started without all planned peers. Those that are present divide any data that all peers have.',
  },
  METHOD_FAILED: {
    meaning:
      "One of the scenario's own methods has thrown or returned something invalid, so the peer has stopped. On one machine, the run then fails.",
  },
  MODEL_KEPT: {
    meaning:
      'The `--models` folder had a model from a run that this peer did not resume. That model was kept under another name.',
  },
  RESTART_OUTRAN: {
    meaning: "A restarted loop has passed the other peers' last step, so its further steps are ignored.",
  },
  PEER_LATE: { meaning: "Another peer is keeping this peer waiting. Check the other peer's output." },
  PEER_UNREACHABLE: { meaning: 'Two peers cannot connect, so their updates are relayed. Check the firewall.' },
  CUT_OFF: {
    meaning: 'The peer has [lost contact with the majority](../guides/internet.md) of its swarm.',
    level: 'urgent',
  },
  RECONNECTED: { meaning: 'The peer has regained contact with the majority of its swarm.', level: 'routine' },
  INCOMPLETE: {
    meaning:
      'Some peers did not exchange their last updates with this one. Only the majority of the swarm has a shared result.',
  },
  RELAY_UNREACHABLE: { meaning: "A relay cannot be used. Check the relay's port and key." },
  RELAY_REACHED: { meaning: 'A relay works again.' },
  STUN_UNAVAILABLE: { meaning: 'A relay cannot use its UDP port, so peers behind NATs may stay relayed.' },
  WEBRTC_UNAVAILABLE: {
    meaning: 'The optional WebRTC transport could not be loaded, so connections between NATs stay relayed.',
  },
  START_UNREADABLE: { meaning: 'The file with the initial weights could not be sent to a joining peer.' },
  FROZEN_TENSORS_CHANGED: {
    meaning: 'Frozen tensors have changed during the run, so all peers copy them from one peer.',
  },
  STEP_SIZE_DIFFERS: {
    meaning:
      'The named peer takes far larger steps than another peer, and scales them down if no peer takes similar ones. Use the same learning rate and schedule on all peers.',
  },
  LINK_TOO_SLOW: {
    meaning:
      'The swarm may be slower than one machine, because the link or the budget allows too few bits per parameter and step. See `murmur estimate`.',
  },
  SLOWER_THAN_ONE_MACHINE: {
    meaning:
      'A peer that streams its model expects the swarm to take longer than one machine with all the data, or two peers have taken the same first step. The message names the main cause.',
  },
  SIDECAR_TOO_SLOW: {
    meaning:
      'Syncs cannot keep up with the steps, so the peer sends less than its link allows. Give the job more cores, or accumulate gradients.',
  },
  TRAINING_UNPUBLISHED: {
    meaning:
      'The final model lacks over 1% of what this peer has learned, because a timeout or the `untrusted` option has limited [the last upload](../guides/own-loop.md#finishing).',
  },
  SCHEDULE_UNFINISHED: {
    meaning:
      "The run ended before a learning rate schedule whose length the peer cannot read, such as one that is set by hand. If the schedule's length comes from `len(loader)`, create the scheduler after `join`.",
  },
  GROUP_ALONE: {
    meaning:
      'A DDP job has called `join`, so the whole job counts as a single peer. Call [`join_ddp`](../guides/ddp.md) instead.',
  },
  COMPRESSION_UNFINISHED: {
    meaning:
      'The run ended before the [compression schedule](../guides/compression.md#in-your-own-loop) did. The model keeps only the compression that it has trained with, so its file is larger. Or the data is too small to measure an [allowed loss](../guides/compression.md#set-a-goal).',
    level: 'urgent',
  },
  COMPRESSION_ON_HOST: {
    meaning:
      "A GPU peer's pruner or quantizer [runs on the host](../guides/backends.md#gpus), so every step copies all weights and gradients.",
    level: 'urgent',
  },
  DEVICE_MEMORY_LOW: {
    meaning:
      'The device has run out of memory, so batches are now [split](../guides/backends.md#large-batches) further.',
    level: 'urgent',
  },
  BATCH_NORM_SPLIT: {
    meaning:
      'A batch is [split](../guides/backends.md#large-batches) to fit into memory, so batch norm sees fewer samples at a time.',
    level: 'urgent',
  },
  GRADIENTS_UNCORRECTED: {
    meaning:
      "The sites' data differs, but this peer has no [control variates](../guides/private-data.md#sites-in-your-own-loop). The message says why. In your own loop, this warning appears in the log and in the result of `finish`, but not in the events.",
  },
  ENDS_DIFFER: {
    meaning:
      'Your loop [goes on after that of another peer has ended](../guides/private-data.md#missing-and-unequal-sites), and each peer pulls the model toward its own data. Either the sites differ weakly, or the model overfits.',
  },
  SCORES_LEFT_OUT: {
    meaning:
      "The pooled scores of an [evaluation](../guides/private-data.md#sites-in-your-own-loop) do not include this peer's scores, because this peer was too slow.",
  },
  BEST_CHECKPOINT_DIFFERS: {
    meaning:
      "The Hugging Face `Trainer`'s best checkpoint scores better than the final model, so the checkpoint was not replaced. This warning appears in the log and in the result of `finish`, but not in the events.",
  },
  STEPS_STALLED: {
    meaning:
      "This peer's steps have become tiny, so the other peers take over its share of `max_steps`. The cause is a bad batch or the peer's learning rate schedule.",
  },
  WEIGHTS_REPLACED: {
    meaning:
      'The weights of [your own checkpoint](../guides/own-loop-recovery.md#your-own-checkpoints) were replaced with weights from a much earlier or much later step. The new weights came from another peer, or from a later step in the state folder.',
  },
  FINISH_TIMED_OUT: { meaning: '`finish` reached its timeout, so the peer left with its own replica.' },
  DATA_SKIPPED: {
    meaning:
      'A [small part of the data](../guides/data.md), or a column that is not an input, is not used. The message says how much, and names the files.',
    listsProblems: true,
  },
  DATA_VALUES: {
    meaning: 'Some data values do not match the training data. For example, they are far outside its range.',
    listsProblems: true,
  },
  MANIFEST_MISMATCH: { meaning: 'A peer with a different manifest or an incompatible version was rejected.' },
  MESSAGE_INVALID: { meaning: 'A malformed message was dropped.' },
  PEER_SHUNNED: { meaning: 'The sender of malformed messages was banned for ten minutes.' },
  PEER_EXPELLED: { meaning: 'Another peer was voted out for harmful updates. Check its data.' },
  EXPELLED: { meaning: 'This peer was voted out for harmful updates. Check its data.' },
  UPDATE_DISCARDED: { meaning: 'A round [diverged](training.md#divergence), and was discarded.', level: 'urgent' },
  TRAINING_DIVERGED: { meaning: 'The peer has stopped, because its rounds kept diverging.', level: 'urgent' },
  LAST_GOOD_MODEL: { meaning: 'The peer failed, and saved its current or best weights.', level: 'urgent' },
  TOO_FAR_BEHIND: {
    meaning:
      'This peer is missing updates that the other peers have already dropped from their update logs. If this recurs, the link is overloaded: send less, or raise `--log-bytes` of `murmur peer`.',
  },
  REPLICA_DRIFTED: { meaning: 'A fingerprint check failed, which indicates a bug or faulty memory.' },
  TARGET_LOST: {
    meaning: 'The score no longer meets the target after the last updates, so training resumes.',
    level: 'routine',
  },
  STATE_UNUSABLE: {
    meaning:
      'A checkpoint or a temporary copy of the weights could not be written. The previous checkpoint is kept. Check the disk.',
  },
} as const satisfies Record<string, WarningKind>;

export type RunWarningCode = keyof typeof RUN_WARNINGS;
export type WarningCode = keyof typeof PEER_WARNINGS;

export interface Warning {
  readonly code: WarningCode;
  readonly message: string;
}

export type Warn = (code: WarningCode, message: string) => void;

const kinds = new Map<string, WarningKind>(Object.entries({ ...RUN_WARNINGS, ...PEER_WARNINGS }));

/** Returns undefined for an unknown code, which may come from a custom learner or from another version's log. */
export function warningKind(code: string): WarningKind | undefined {
  return kinds.get(code);
}
