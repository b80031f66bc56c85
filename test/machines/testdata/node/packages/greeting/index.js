module.exports = "Welcome to";
