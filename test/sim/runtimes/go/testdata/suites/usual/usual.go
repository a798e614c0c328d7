package usual

const Greeting = "hello"
