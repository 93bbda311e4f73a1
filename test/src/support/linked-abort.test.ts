import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { linkedAbort } from '../../../src/support/linked-abort.ts';

test('aborts with its signal, even if that has already aborted', () => {
  const source = new AbortController();
  const linked = linkedAbort(source.signal);
  expect(linked.signal.aborted).toBe(false);
  source.abort();
  expect(linked.signal.aborted).toBe(true);
  expect(linkedAbort(source.signal).signal.aborted).toBe(true);
});

test('aborting it removes its listener and does not abort the parent signal', () => {
  const { signal } = new AbortController();
  for (let time = 0; time < 100; time++) linkedAbort(signal).abort();
  expect(signal.aborted).toBe(false);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
  // This is where `AbortSignal.any` stores its weak references.
  const kept = Object.getOwnPropertySymbols(signal).map((key) => Reflect.get(signal, key));
  expect(kept.filter((value) => value instanceof Set && value.size > 0)).toEqual([]);
});
