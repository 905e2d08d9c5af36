// A double click, or an Enter that is held down, counts as one press. The second would hit whatever the first has
// brought up: a dialog's button or option, the page behind a dialog that has closed, or "Stop".

function ignore(event) {
  event.preventDefault();
  event.stopPropagation();
}

// A button with data-repeats, such as "Next", is meant to be pressed in quick succession.
addEventListener("click", (event) => event.detail > 1 && !event.target.closest("[data-repeats]") && ignore(event), { capture: true });
addEventListener("keydown", (event) => event.repeat && event.key === "Enter" && !event.target.closest("[data-repeats]") && ignore(event), { capture: true });
