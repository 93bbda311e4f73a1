/** Structured cloning copies mapped memory, and truncates the offsets of views to 32 bits, so views cross threads as plain data. */

import { type Mapping, mappingOf, openMapping } from '../kernels/mapped-memory.ts';
import type { Staging } from './staging.ts';

const VIEW_TYPES = [Float32Array, Int32Array, Uint32Array, Uint16Array, Uint8Array] as const;

type View = InstanceType<(typeof VIEW_TYPES)[number]>;
type ViewType = new (buffer: ArrayBufferLike, byteOffset: number, length: number) => unknown;

interface PackedView {
  readonly view: readonly [type: number, memory: ArrayBufferLike | Mapping, byteOffset: number, length: number];
}

/**
 * Replaces the typed arrays in a value. Of one that is neither shared nor mapped, only its own bytes are copied: to
 * `staging` if that is given, and otherwise into the message.
 */
export function packViews(value: unknown, staging?: Staging): unknown {
  if (!ArrayBuffer.isView(value)) return mapValues(value, (field) => packViews(field, staging));
  const type = VIEW_TYPES.findIndex((each) => value instanceof each);
  const { buffer, byteOffset, byteLength, length } = value as View;
  const packed = (memory: ArrayBufferLike | Mapping, at: number): PackedView => ({ view: [type, memory, at, length] });
  const shared = buffer instanceof SharedArrayBuffer ? buffer : null;
  const memory = mappingOf(buffer) ?? shared;
  if (memory !== null) return packed(memory, byteOffset);
  const copy = staging?.copy(value);
  if (copy !== undefined) return packed(copy.buffer, copy.byteOffset);
  return packed(byteLength === buffer.byteLength ? buffer : buffer.slice(byteOffset, byteOffset + byteLength), 0);
}

export function unpackViews(value: unknown): unknown {
  const view = (value as Partial<PackedView> | null)?.view;
  if (!Array.isArray(view)) return mapValues(value, unpackViews);
  const [type, memory, byteOffset, length] = view as PackedView['view'];
  return new (VIEW_TYPES[type] as ViewType)('address' in memory ? openMapping(memory) : memory, byteOffset, length);
}

/** Copies only the objects that change, so that one which several jobs share is serialized once. */
function mapValues(value: unknown, convert: (value: unknown) => unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((each) => convert(each));
  let result = value as Record<string, unknown>;
  for (const key in value) {
    const field = result[key];
    if (typeof field !== 'object') continue;
    const converted = convert(field);
    if (converted === field) continue;
    if (result === value) result = { ...value };
    result[key] = converted;
  }
  return result;
}
