import type { PeerEvent } from '../../peer/events/events.ts';
import type { Machine } from '../../runner/simulator/run-under-faults.ts';
import type { VirtualMachine } from '../../runner/simulator/virtual-machine.ts';
import { bootstrapAddresses, peerName } from '../../runner/simulator/virtual-peer.ts';
import type { Coding } from '../../src/config/simulation.ts';
import type { LoopSimulator } from './loop-simulator.ts';
import { virtualDisk } from './virtual-disk.ts';
import { type VirtualClient, VirtualSidecar } from './virtual-sidecar.ts';

export interface LoopMachineInit<T> {
  readonly index: number;
  /** The planned number. A late joiner raises it. */
  readonly peers: number;
  readonly coding: Coding;
  readonly keepsCheckpoints: boolean;
  readonly emit: (event: PeerEvent) => void;
  /** Runs the machine's program. `power` aborts when the machine crashes. */
  readonly run: (machine: LoopMachine, power: AbortSignal) => Promise<T>;
}

/** A simulated machine with a disk. It runs a user's training loop, and can crash and restart. */
export class LoopMachine<T = unknown> implements Machine<T> {
  life: Promise<T> | null = null;
  readonly index: number;
  readonly peers: number;
  /** The sidecar of the loop's latest `join`. */
  sidecar: VirtualSidecar | null = null;
  readonly #simulator: LoopSimulator;
  readonly #timing: VirtualMachine;
  readonly #init: LoopMachineInit<T>;
  readonly #files = new Map<string, Uint8Array>();
  #power = new AbortController();
  #isDiskFrozen = false;

  constructor(simulator: LoopSimulator, timing: VirtualMachine, init: LoopMachineInit<T>) {
    this.index = init.index;
    this.peers = Math.max(init.peers, init.index + 1);
    this.#simulator = simulator;
    this.#timing = timing;
    this.#init = init;
  }

  get hasFinished(): boolean {
    return this.sidecar?.hasFinished ?? false;
  }

  /** Creates the sidecar for one `join`. After a finished run, that begins a new one. */
  connect(client: VirtualClient): VirtualSidecar {
    const { index, peers, coding, keepsCheckpoints, emit } = this.#init;
    const power = this.#power.signal;
    if (this.hasFinished) this.#files.clear();
    const disk = virtualDisk(this.#files, () => !power.aborted && !this.#isDiskFrozen);
    const join = bootstrapAddresses(index, peers, this.sidecar === null || this.hasFinished);
    this.sidecar = new VirtualSidecar(
      { simulator: this.#simulator, machine: this.#timing, disk, power, emit: (event) => power.aborted || emit(event) },
      { index, peers: this.peers, join, coding, state: keepsCheckpoints ? `simulated-disk-${index}` : null },
      { ...client, write: (level, line) => power.aborted || client.write(level, line) },
    );
    return this.sidecar;
  }

  start(): void {
    this.#power = new AbortController();
    this.life = this.#init.run(this, this.#power.signal);
  }

  crash(): void {
    this.life = null;
    this.#power.abort();
    this.#simulator.hub.cut(peerName(this.index));
    this.sidecar?.kill();
  }

  freezeDisk(): void {
    this.#isDiskFrozen = true;
  }

  slow(slowness: number): void {
    this.#timing.slowness = slowness;
  }
}
