<p>hello at {Date.now()}</p>
