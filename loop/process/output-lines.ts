import type { MurmurError } from '../../src/support/errors.ts';
import { printable } from '../../src/support/printable.ts';
import type { LogLevel } from './loop-log.ts';
import type { FailureResponse } from './messages.ts';

export function logLine(level: LogLevel, text: string): string {
  return `${level}: ${printable(withoutFlags(text))}\n`;
}

export function failureLine({ message, failure }: MurmurError): string {
  const named = failure.code === 'CONFIG_INVALID' ? { ...failure, field: withoutFlags(failure.field) } : failure;
  return `${JSON.stringify({ error: { message: withoutFlags(message), failure: named } } satisfies FailureResponse)}\n`;
}

/** Messages name the flags of `murmur peer`. A loop passes options of the same names instead. */
function withoutFlags(text: string): string {
  return text.replace(/(?<=^| )--(?=(listen|announce|join|key|allow|state|shard)\b)/g, '');
}
