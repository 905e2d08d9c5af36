import type { Charge } from './charges.js'
import type { Command } from './resp.js'
import type { Decision } from './decision.js'
import type { StoreError } from './error.js'
import type { Item } from './limits.js'
import type { Counter } from './local.js'
import type { Store } from './store.js'

/** Marks an attempt of a call that waits. */
export interface Waiting {
  /** Aborts if the caller gives up. */
  signal: AbortSignal | undefined
}

/**
 * Decides a plain check that the store has failed, or throws. It is an argument because a catch on
 * the result would cost each check another promise.
 */
export type OnFailure = (
  id: string, items: Item[], error: StoreError, timeoutMs: number, waiting: Waiting | undefined,
) => Decision | Promise<Decision>

/** What rules and policies each do in their own way. */
export interface Kind<I extends Item> {
  /** Sends the plain check for one caller's limits. */
  ask(store: Store, id: string, items: I[], timeoutMs: number, onFailure: OnFailure, waiting?: Waiting): Promise<Decision>
  account(item: I): string
  /** The first two words of its triple. */
  words(item: I): [caller: string | Buffer, limit: string]
  /** What to count in this process. Only a reservation can take places. */
  counters(item: I, tokens: number, reserving: boolean): Counter[]
  /** Whether it has or may have a long limit, which is to get the usage of an outage. */
  isLong(item: I): boolean
  /** A plain charge of tokens that were used at a time. */
  charge(store: Store, item: I, tokens: number, at: number): Charge
  readCharge(item: I, tokens: number, reply: unknown): Decision
  /** Forgets what this process has counted, and returns the command for the store. */
  reset(item: I): Command
}
