//! The mechanisms of SASL that Hadoop uses, and the rules for principals' names.
