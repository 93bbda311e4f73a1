import { printable } from './printable.ts';

/**
 * Every error that a user can act on, as a union discriminated by `code`. Match on the code and the fields, because the
 * message text may change. The fields are plain data, so they can be sent between worker threads.
 */
export type Failure =
  /** A flag, a scenario or manifest field, or a `--set` value is invalid. */
  | { code: 'CONFIG_INVALID'; field: string; problem: string; hint: string }
  /** A data set was not found and could not be downloaded. */
  | { code: 'DATA_MISSING'; field: string; path: string; problem?: string; hint: string }
  /** A data file exists, but its content is invalid. */
  | { code: 'DATA_CORRUPT'; file: string; field: string; problem: string; hint: string }
  /** A model file is damaged or has the wrong format. */
  | { code: 'FILE_INVALID'; file: string; field: string; problem: string; hint: string }
  /** A file in a peer's state directory (lock, key or checkpoint) cannot be used. */
  | { code: 'STATE_UNUSABLE'; path: string; problem: string; hint: string }
  /** The model or the last checkpoint could not be written. */
  | { code: 'SAVE_FAILED'; path: string; problem: string; hint: string }
  /** The selected compute backend cannot run on this machine. */
  | { code: 'BACKEND_UNAVAILABLE'; backend: string; problem: string; hint: string }
  /** A GPU reported an error during a step, so its results cannot be trusted. */
  | { code: 'DEVICE_FAILED'; backend: string; problem: string; hint: string }
  /** A listening address cannot be bound. */
  | { code: 'ADDRESS_UNAVAILABLE'; address: string; problem: string; hint: string }
  /** No peer could be reached at any of the given addresses. */
  | { code: 'JOIN_FAILED'; address: string; problem: string; hint: string }
  /** A remote peer is running a different manifest, or an incompatible version. */
  | { code: 'MANIFEST_MISMATCH'; peer: string; sections: string[]; problem?: string; hint: string }
  /** A remote peer trains tensors with other names or shapes. */
  | { code: 'TENSORS_DIFFER'; peer: string; tensor: string; problem: string; hint: string }
  /** Bytes from the network or a file are malformed. Such a message is counted and dropped, never applied. */
  | { code: 'MESSAGE_INVALID'; message: string; field: string; problem: string }
  /** A stream closed unexpectedly. */
  | { code: 'STREAM_CLOSED'; peer: string; problem: string }
  /** An operation timed out. */
  | { code: 'TIMED_OUT'; waitedFor: string; timeoutMs: number; hint: string }
  /** A peer process exited before the run finished. */
  | { code: 'PEER_FAILED'; peer: string; problem: string; hint: string }
  /** The final model is that of a part of the swarm: this peer was cut off, a site was missing, or the buffers differ. The model is kept. */
  | { code: 'SWARM_INCOMPLETE'; problem: string; hint: string }
  /** The loss, a gradient or a weight is NaN, infinite or out of range. */
  | { code: 'TRAINING_DIVERGED'; field: string; problem: string; hint: string }
  /** The shared sum does not match the updates applied to it, which indicates a bug or corrupted memory. */
  | { code: 'REPLICA_DRIFTED'; origin: string; sequence: number; problem: string };

export type FailureCode = Failure['code'];

/** An error with a stable `code`. `failure` holds the details as plain data. */
export class MurmurError extends Error {
  readonly failure: Failure;

  constructor(failure: Failure, message = describeFailure(failure)) {
    super(printable(message));
    this.name = 'MurmurError';
    this.failure = failure;
  }

  get code(): FailureCode {
    return this.failure.code;
  }
}

/** Formats a failure as one line with its location, its cause and a suggested fix. */
export function describeFailure(failure: Failure): string {
  switch (failure.code) {
    case 'CONFIG_INVALID':
    case 'TRAINING_DIVERGED':
      return `${failure.field}: ${failure.problem}; ${failure.hint}`;
    case 'DATA_MISSING':
      return failure.problem === undefined
        ? `${failure.field}: no data set found at ${failure.path}; ${failure.hint}`
        : `${failure.field}: ${failure.path} ${failure.problem}; ${failure.hint}`;
    case 'DATA_CORRUPT':
    case 'FILE_INVALID':
      return `${failure.file}: ${failure.field}: ${failure.problem}; ${failure.hint}`;
    case 'STATE_UNUSABLE':
    case 'SAVE_FAILED':
      return `${failure.path}: ${failure.problem}; ${failure.hint}`;
    case 'BACKEND_UNAVAILABLE':
    case 'DEVICE_FAILED':
      return `backend ${failure.backend}: ${failure.problem}; ${failure.hint}`;
    case 'ADDRESS_UNAVAILABLE':
      return `--listen ${failure.address}: ${failure.problem}; ${failure.hint}`;
    case 'JOIN_FAILED':
      return `--join ${failure.address}: ${failure.problem}; ${failure.hint}`;
    case 'MANIFEST_MISMATCH': {
      if (failure.problem !== undefined) return `version: ${failure.problem}; ${failure.hint}`;
      const problem = `peer ${failure.peer} runs a manifest that differs in ${failure.sections.join(', ')}`;
      return `manifest: ${problem}; ${failure.hint}`;
    }
    case 'TENSORS_DIFFER':
      return `tensor ${failure.tensor}: ${failure.problem}; ${failure.hint}`;
    case 'MESSAGE_INVALID':
      return `${failure.message}: ${failure.field}: ${failure.problem}`;
    case 'STREAM_CLOSED':
      return `peer ${failure.peer}: ${failure.problem}`;
    case 'TIMED_OUT':
      return `timed out after ${failure.timeoutMs} ms waiting for ${failure.waitedFor}; ${failure.hint}`;
    case 'PEER_FAILED':
      return `peer ${failure.peer}: ${failure.problem}; ${failure.hint}`;
    case 'SWARM_INCOMPLETE':
      return `${failure.problem}; ${failure.hint}`;
    case 'REPLICA_DRIFTED':
      return `origin ${failure.origin} at sequence ${failure.sequence}: ${failure.problem}`;
  }
}

/** Returns whether `error` is a `MurmurError` and, if `code` is given, whether it has that code. */
export function isFailure(error: unknown, code?: FailureCode): error is MurmurError {
  return error instanceof MurmurError && (code === undefined || error.code === code);
}

/** Returns the CONFIG_INVALID error for a field or a flag. */
export function configError(field: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
}

/** Returns the MESSAGE_INVALID error. `message` names the kind of message. */
export function invalidMessage(message: string, field: string, problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message, field, problem });
}

export function backendUnavailable(backend: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'BACKEND_UNAVAILABLE', backend, problem, hint });
}

export function peerFailed(peer: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'PEER_FAILED', peer, problem, hint });
}

export function timedOut(waitedFor: string, timeoutMs: number, hint: string): MurmurError {
  return new MurmurError({ code: 'TIMED_OUT', waitedFor, timeoutMs, hint });
}

/** Creates the error for a state folder or file that cannot be used. */
export function stateError(path: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'STATE_UNUSABLE', path, problem, hint });
}
