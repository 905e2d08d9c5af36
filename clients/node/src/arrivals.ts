// Lists of waiting calls, in the order of their arrival.

export function insert<T extends { arrival: number }>(list: T[], call: T): void {
  const isLast = (list.at(-1)?.arrival ?? -1) < call.arrival
  list.splice(isLast ? list.length : list.findIndex(other => other.arrival > call.arrival), 0, call)
}

/** The list must have the call. */
export function remove<T>(list: T[], call: T): void {
  list.splice(list.indexOf(call), 1)
}
