import { expect, test } from 'vitest';
import { isStorable, loadSlots, type MethodSlot, MethodStates, saveSlots } from '../../../src/methods/method-states.ts';
import { seededRandom } from '../../../src/support/random.ts';

const create = () => ({
  name: 'kernel',
  shape: [2],
  parameters: {},
  random: seededRandom(1),
  state: { sums: new Float32Array(2), calls: 0 },
});

test.each(['before', 'after'])('a slot that is created %s the restore goes on where it was', (when) => {
  const [states, restored] = [new MethodStates(), new MethodStates()];
  const slot = states.slot('a', create);
  slot.context.state.sums[1] = slot.context.random.uniform();
  slot.round = 3;
  if (when === 'before') restored.slot('a', create);
  restored.restore(states.save());
  const { context, round } = restored.slot('a', create);
  expect([context.state, round]).toEqual([slot.context.state, 3]);
  expect(context.random.uniform()).toBe(slot.context.random.uniform());
});

test('corrupt bytes are refused', () => {
  expect(() => new MethodStates().restore(Uint8Array.of(1, 2, 3))).toThrow('checkpoint: state: is corrupt');
});

test('only plain data can be stored', () => {
  expect([undefined, create().state, new Map([[1, [2]]])].every(isStorable)).toBe(true);
  expect([{ next: () => 1 }, new (class Counter {})()].some(isStorable)).toBe(false);
});

function slotOf(state: unknown, round = 0): MethodSlot {
  return { round, context: { ...create(), random: seededRandom(round), state } };
}

test("another peer's slots replace the state, the round and the position of the generator", () => {
  const [own, other] = [slotOf(new Float32Array(2)), slotOf(Float32Array.of(1, 2), 3)];
  loadSlots([own], saveSlots([other]));
  expect(own).toMatchObject({ round: 3, context: { state: Float32Array.of(1, 2) } });
  expect(own.context.random.uniform()).toBe(other.context.random.uniform());
});

test.each([
  ['is corrupt', Uint8Array.of(1, 2, 3)],
  ['lacks a slot', saveSlots([])],
  ['has another length', saveSlots([slotOf(new Float32Array(3), 1)])],
  ['has another type', saveSlots([slotOf(null, 1)])],
])('a state that %s is refused', (_, bytes) => {
  const own = slotOf(new Float32Array(2));
  expect(() => loadSlots([own], bytes)).toThrow(expect.objectContaining({ code: 'MESSAGE_INVALID' }));
  expect(own.round).toBe(0);
});
