// The lines of CLUSTER NODES.

// parseNodes returns what they say of each node, by name. `follows` is the name of a replica's master, and `slots` how many a master has.
export function parseNodes(text) {
  const nodes = text.trim().split("\n").map((line) => {
    const [id, address, flags, master, , , , , ...slots] = line.split(" ");
    const [place, hostname] = address.replace(/@\d+/, "").split(",");
    const is = (flag) => flags.split(",").includes(flag);
    return { id, name: hostname ? `${hostname} (${place})` : place, master, slots: count(slots), isSelf: is("myself"), hasFailed: is("fail") };
  });
  const names = new Map(nodes.map(({ id, name }) => [id, name]));
  return nodes
    .map((node) => ({ ...node, follows: node.master === "-" ? "" : names.get(node.master) ?? node.master }))
    .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

// count adds up slots such as 5 and 7-9. Those in brackets are on their way, and belong to the range that they leave.
function count(slots) {
  return slots.filter((range) => !range.startsWith("[")).reduce((sum, range) => {
    const [first, last = first] = range.split("-").map(Number);
    return sum + last - first + 1;
  }, 0);
}
