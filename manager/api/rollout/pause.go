package rollout

// LabelPauses marks a service for which a person has asked that failed updates pause. Its spec cannot tell, because managers and
// Docker's client fill "pause" in as the default. The next deploy removes the label, as it does any other setting by hand.
const LabelPauses = "io.skein.update.pauses"
