import { backendUnavailable, MurmurError } from '../../../src/support/errors.ts';
import { WEBGPU } from './adapter.ts';

const ERROR_FILTERS = ['validation', 'out-of-memory', 'internal'] as const;
type ErrorFilter = (typeof ERROR_FILTERS)[number];

/** TensorFlow.js uses four bytes per element for float32, int32 and bool. */
const BYTES_PER_ELEMENT = 4;

interface DeviceError {
  readonly message: string;
}

/** The part of `GPUDevice` that is used here. */
interface Device {
  readonly limits: { readonly maxBufferSize: number; readonly maxStorageBufferBindingSize: number };
  readonly lost: Promise<DeviceError>;
  pushErrorScope(filter: ErrorFilter): void;
  popErrorScope(): Promise<DeviceError | null>;
}

/** The part of the TensorFlow.js `WebGPUBackend` that is used here. */
export interface GuardedBackend {
  readonly device: Device;
  readonly tensorMap: { get(dataId: object): { readonly shape: readonly number[] } };
  uploadToGPU(dataId: object): void;
  read(dataId: object): Promise<unknown>;
}

const SMALLER_HINT = 'lower training.batchSize, use a smaller model, or use --backend native';
const DRIVER_HINT = "update the GPU's driver, or use --backend native";

const descriptions: Record<ErrorFilter | 'lost', { problem: string; hint: string }> = {
  validation: { problem: 'the GPU rejected an operation', hint: SMALLER_HINT },
  'out-of-memory': { problem: 'the GPU is out of memory', hint: SMALLER_HINT },
  internal: { problem: 'the GPU reported an internal error', hint: DRIVER_HINT },
  lost: { problem: 'the GPU device was lost', hint: `restart the peer; if it happens again, ${DRIVER_HINT}` },
};

/**
 * Makes the backend throw on GPU errors. By default, WebGPU skips the failed work and leaves zeros in the result.
 *
 * A tensor that exceeds the device's limits is rejected before allocation. An error scope of each kind is always open,
 * and every read checks the scopes before it returns. After a device error all later reads fail too, because
 * TensorFlow.js keeps reusing the invalid buffers and pipelines.
 */
export function guardDevice(backend: GuardedBackend): void {
  const checkErrors = watchErrors(backend.device);
  const { maxBufferSize, maxStorageBufferBindingSize } = backend.device.limits;
  const maxBytes = Math.min(maxBufferSize, maxStorageBufferBindingSize);

  const upload = backend.uploadToGPU.bind(backend);
  backend.uploadToGPU = (dataId) => {
    requireFit(backend.tensorMap.get(dataId).shape, maxBytes);
    upload(dataId);
  };

  const read = backend.read.bind(backend);
  // A failed read usually means that the device was lost, so report the device error instead.
  backend.read = (dataId) => read(dataId).finally(checkErrors);
}

function requireFit(shape: readonly number[], maxBytes: number): void {
  const bytes = shape.reduce((product, side) => product * side, BYTES_PER_ELEMENT);
  if (bytes <= maxBytes) return;
  const needed = `a tensor of shape [${shape.join(', ')}] needs ${bytes.toLocaleString('en-US')} bytes`;
  const problem = `${needed}, but this GPU's limit for one buffer is ${maxBytes.toLocaleString('en-US')}`;
  throw backendUnavailable(WEBGPU, problem, SMALLER_HINT);
}

/** Records the first error of a device. Returns a function that throws it, if any work submitted so far has failed. */
function watchErrors(device: Device): () => Promise<void> {
  let first: MurmurError | null = null;
  /** Settles once all scopes that have been closed so far are evaluated. */
  let collected = Promise.resolve();
  const record = (kind: keyof typeof descriptions, { message }: DeviceError) => {
    const { problem, hint } = descriptions[kind];
    const detail = message.trim().split('\n')[0];
    first ??= new MurmurError({ code: 'DEVICE_FAILED', backend: WEBGPU, problem: `${problem} (${detail})`, hint });
  };
  const openScopes = () => {
    for (const filter of ERROR_FILTERS) device.pushErrorScope(filter);
  };

  void device.lost.then((info) => record('lost', info));
  openScopes();
  return async () => {
    // Scopes close in reverse order, so an out-of-memory error precedes the validation errors that it causes.
    const filters = ERROR_FILTERS.toReversed();
    const results = Promise.all(filters.map(() => device.popErrorScope()));
    openScopes();
    collected = Promise.all([results, collected]).then(([errors]) => {
      for (const [index, error] of errors.entries()) if (error) record(filters[index]!, error);
    });
    await collected;
    if (first !== null) throw first;
  };
}
