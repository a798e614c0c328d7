setTimeout(() => {
  process.stdout.write('a\nb\nc');
  console.log('too late');
}, 100);
